using System.Diagnostics;

namespace RaftKv.Load.Breadth;

/// <summary>The allocated bytes and CPU time of each feature's calls, at a usual size and at ten times that, the worst growth first.</summary>
/// <remarks>The caller and the store share this process, so a figure is the sum of both sides.</remarks>
internal sealed class CallCosts : IMeasurement
{
    private const int Factor = 10;
    private const int Samples = 5;

    // How much faster than its job a call may grow. CPU time also grows with cache misses, and varies more.
    private const double BytesExcessMax = 2;
    private const double CpuExcessMax = 3;

    private static readonly TimeSpan SampleTime = TimeSpan.FromMilliseconds(15);
    private static readonly TimeSpan SamplingTimeMax = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(3);
    private static readonly Row[] Rows = [.. KeyRows.All, .. CoordinationRows.All, .. HostingRows.All, .. OperatorRows.All];

    private readonly Dictionary<(string Row, Route Route, int Size), Cost> _costs = [];

    public string Name => "breadth";

    // A row is over before tiered compilation settles. That, and spinning, would cost more than most calls.
    public bool IsOnlyClient => true;

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        Row[] rows = options.Rows is { } names ? [.. names.SelectMany(Select).Distinct()] : Rows;
        List<(double Excess, Figure Figure)> growths = [];
        List<Figure> limits = [];
        foreach ((Row row, Route route) in rows.SelectMany(static row => row.Routes.Select(route => (row, route))))
        {
            string what = $"{row.Name}, {route.ToString().ToLowerInvariant()}: {row.What}";
            try
            {
                Cost usual = await CostAsync(row, route, row.Size, directory);
                Cost large = await CostAsync(row, route, Factor * row.Size, directory);
                growths.Add(Growth($"{what}; N = {Figure.Text(row.Size)}", row, usual, large));
                if (row.Limit is not { } limit)
                    continue;
                double value = limit.Of(large)
                    / (limit.Beside is var (other, size) ? limit.Of(await CostAsync(Select(other)[0], route, size, directory)) : 1);
                limits.Add(new Figure($"{what}; N = {Figure.Text(Factor * row.Size)}", value, limit.Unit)
                {
                    Target = $"at most {Figure.Text(limit.Bound)}",
                    Passes = value <= limit.Bound,
                });
            }
            catch (Exception e)
            {
                Console.Error.WriteLine($"{what}: {e}");
                limits.Add(Figure.Failure(what, e.Message));
            }
        }
        return [.. limits, .. growths.OrderByDescending(static growth => growth.Excess).Select(static growth => growth.Figure)];
    }

    private static Row[] Select(string name) =>
        Array.FindAll(Rows, row => name is [.. var start, '*'] ? row.Name.StartsWith(start, StringComparison.Ordinal) : row.Name == name)
            is [_, ..] rows
            ? rows
            : throw new ArgumentException($"There is no row {name}. Choose from {string.Join(',', Rows.Select(static row => row.Name))}.");

    private static (double Excess, Figure Figure) Growth(string what, Row row, Cost usual, Cost large)
    {
        // A call that allocates next to nothing has no meaningful ratio.
        const double BytesMin = 100;
        double job = row.IsLinear ? Factor : 1;
        (double bytes, double cpu) = (large.Bytes / Math.Max(BytesMin, usual.Bytes), large.CpuMicros / usual.CpuMicros);
        double excess = Math.Max(bytes / BytesExcessMax, cpu / CpuExcessMax) / job;
        string measured = $"{Figure.Text(usual.Bytes / 1e3),7} to {Figure.Text(large.Bytes / 1e3),7} kB = {Figure.Text(bytes),5} x, "
            + $"{Figure.Text(usual.CpuMicros),7} to {Figure.Text(large.CpuMicros),9} µs = {Figure.Text(cpu),5} x";
        return (excess, new Figure(what.PadRight(100), measured, $"at most {job * BytesExcessMax} x and {job * CpuExcessMax} x", excess <= 1));
    }

    private async Task<Cost> CostAsync(Row row, Route route, int size, string directory)
    {
        if (_costs.TryGetValue((row.Name, route, size), out Cost known))
            return known;
        await using Bench bench = await Bench.StartAsync(route, size, Path.Combine(directory, $"{row.Name}-{route}-{size}"));
        Call call = await row.PrepareAsync(bench).WaitAsync(Patience);
        return _costs[(row.Name, route, size)] = await MeasureAsync(call).WaitAsync(Patience);
    }

    // The first sample warms up. Background work only ever adds CPU time, so the least is closest to the call's own.
    private static async Task<Cost> MeasureAsync(Call call)
    {
        await SampleAsync(call);
        await Bench.SettleAsync(SampleTime);
        List<Cost> samples = [];
        for (Stopwatch watch = Stopwatch.StartNew(); samples.Count < Samples && watch.Elapsed < SamplingTimeMax;)
            samples.Add(await SampleAsync(call));
        return new Cost(
            samples.Select(static sample => sample.Bytes).Order().ElementAt((samples.Count - 1) / 2), samples.Min(static sample => sample.CpuMicros),
            samples.Max(static sample => sample.Seconds));
    }

    private static async Task<Cost> SampleAsync(Call call)
    {
        if (call.ResetAsync is { } reset)
        {
            await reset();
            await Bench.SettleAsync(SampleTime);
        }
        long bytes = GC.GetTotalAllocatedBytes(precise: true);
        TimeSpan cpu = Environment.CpuUsage.TotalTime;
        long start = Stopwatch.GetTimestamp();
        double calls = 0;
        do
        {
            await call.RunAsync();
            calls++;
        }
        while (call.ResetAsync is null && Stopwatch.GetElapsedTime(start) < SampleTime);
        (cpu, TimeSpan elapsed) = (Environment.CpuUsage.TotalTime - cpu, Stopwatch.GetElapsedTime(start));
        return new Cost((GC.GetTotalAllocatedBytes(precise: true) - bytes) / calls, cpu.TotalMicroseconds / calls, elapsed.TotalSeconds / calls);
    }
}
