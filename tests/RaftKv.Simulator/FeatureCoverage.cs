using System.Numerics;
using RaftKv.Simulator.Application;
using RaftKv.Testing.World;

namespace RaftKv.Simulator;

/// <summary>
/// Counts the runs in which two features, or a feature and a class of faults, took effect within two seconds of each other. A step that was drawn
/// but did nothing does not count.
/// </summary>
internal sealed class FeatureCoverage
{
    private const long WindowMicros = 2_000_000;

    private static readonly int FeatureCount = Enum.GetValues<ExercisedFeature>().Length;
    private static readonly string[] Names = [.. Enum.GetNames<ExercisedFeature>(), .. Enum.GetNames<FaultClasses>().Skip(1)];

    private readonly Dictionary<(int Row, int Column), int> _runs = [];
    private readonly HashSet<(int Row, int Column)> _current = [];
    private readonly long?[] _lastMicros = new long?[Names.Length];

    public void BeginRun()
    {
        _current.Clear();
        Array.Clear(_lastMicros);
    }

    public void Add(ExercisedFeature feature, long nowMicros) => Add((int)feature, nowMicros);

    public void Add(FaultClasses faults, long nowMicros)
    {
        for (int bits = (int)faults; bits != 0; bits &= bits - 1)
            Add(FeatureCount + BitOperations.TrailingZeroCount(bits), nowMicros);
    }

    /// <summary>A table with a column for each feature. Its diagonal counts the runs that exercised the feature at all.</summary>
    public override string ToString()
    {
        (int Row, int Column)[] cells =
        [
            .. from row in Enumerable.Range(0, Names.Length)
               from column in Enumerable.Range(0, Math.Min(row + 1, FeatureCount))
               select (row, column),
        ];
        string[] missing = [.. cells.Where(cell => !_runs.ContainsKey(cell)).Select(static cell => $"{Names[cell.Column]}+{Names[cell.Row]}")];
        string[] lines =
        [
            $"{"",-18}{string.Concat(Names.Take(FeatureCount).Select(static name => $"{name[..Math.Min(name.Length, 6)],7}"))}",
            .. cells.GroupBy(static cell => cell.Row, cell => $"{_runs.GetValueOrDefault(cell),7}")
                .Select(static row => $"{Names[row.Key],-18}{string.Concat(row)}"),
            $"Pairs that were never exercised: {(missing.Length == 0 ? "none" : string.Join(' ', missing))}",
        ];
        return string.Join('\n', lines);
    }

    private void Add(int index, long nowMicros)
    {
        _lastMicros[index] = nowMicros;
        for (int other = 0; other < Names.Length; other++)
        {
            (int, int) cell = (Math.Max(index, other), Math.Min(index, other));
            if (nowMicros - _lastMicros[other] <= WindowMicros && _current.Add(cell))
                _runs[cell] = _runs.GetValueOrDefault(cell) + 1;
        }
    }
}
