namespace RaftKv.Load.Reporting;

/// <summary>What was measured of one system. A figure that is added again is a further run of it.</summary>
internal sealed class Readings
{
    private readonly OrderedDictionary<string, Reading> _readings = [];

    public void Add(string what, double value, string unit, Target? target = null)
    {
        _readings.TryAdd(what, new Reading(unit, target, []));
        _readings[what].Runs.Add(value);
    }

    /// <summary>Each figure as the median of its runs with their range, beside the peer's of the same name.</summary>
    public IReadOnlyList<Figure> Beside(Readings? peer) => [.. _readings.Select(reading =>
        Compare(reading.Key, reading.Value, peer?._readings.GetValueOrDefault(reading.Key)?.Runs))];

    /// <summary>The same for a peer that was measured alone, which has no targets.</summary>
    public IReadOnlyList<Figure> AsPeer(string name) =>
        [.. _readings.Select(reading => Compare($"{name}: {reading.Key}", reading.Value with { Target = null }, null))];

    private static Figure Compare(string what, Reading own, List<double>? peer)
    {
        (double median, double peerMedian) = (Median(own.Runs), peer is null ? double.NaN : Median(peer));
        Figure figure = new(what, Text(own.Runs, own.Unit))
        {
            Value = median,
            Peer = peer is null ? "" : Text(peer, own.Unit),
            PeerValue = peer is null ? null : peerMedian,
        };
        if (own.Target is not { } target || (target.IsRatio && peer is null))
            return figure;
        bool passes = target.IsForEachRun
            ? own.Runs.Index().All(run => target.IsMet(run.Item, peer?[run.Index] ?? double.NaN))
            : target.IsMet(median, peerMedian);
        return figure with { Target = target.Text(own.Unit), Passes = passes };
    }

    private static double Median(List<double> runs)
    {
        double[] sorted = [.. runs.Order()];
        return (sorted[(sorted.Length - 1) / 2] + sorted[sorted.Length / 2]) / 2;
    }

    // Runs that are within a tenth of each other do not differ.
    private static string Text(List<double> runs, string unit) => runs.Max() <= 1.1 * runs.Min()
        ? Figure.Text(Median(runs), unit)
        : $"{Figure.Text(Median(runs), unit)} ({Figure.Text(runs.Min(), "")}–{Figure.Text(runs.Max(), "")})";

    private sealed record Reading(string Unit, Target? Target, List<double> Runs);
}
