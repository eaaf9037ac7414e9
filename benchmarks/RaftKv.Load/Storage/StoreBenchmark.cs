using RaftKv.Load.Storage.Peers;

namespace RaftKv.Load.Storage;

/// <summary>Loads and reads the stores side by side. Loads are durable batches of 1,000, reads are hot.</summary>
internal sealed class StoreBenchmark(string root, int count, IReadOnlyList<PeerKind> kinds, List<Figure> report)
{
    private const int BatchKeys = 1000;

    private readonly Dictionary<(string What, string Store), double> _figures = [];

    /// <summary>Ascending keys: the load and the file.</summary>
    public void RunAscending()
    {
        foreach (PeerKind kind in kinds)
            Run(kind, new Workload(count, scattered: false), _ => { });
        Report("load, ascending", PeerKind.Tree, "keys/s", ">= 800,000", load => load >= 800_000);
        ReportAtLeast("load, ascending", PeerKind.Mvcc, "keys/s", 0.5, PeerKind.Tree);
        ReportFile("ascending");
    }

    /// <summary>Random keys: the load, the file, puts over what is there, and reads.</summary>
    public void RunRandom()
    {
        var workload = new Workload(count, scattered: true);
        foreach (PeerKind kind in kinds)
            Run(kind, workload, peer => ReadAndPut(kind, peer, workload));
        Report("load, random", PeerKind.Tree, "keys/s", ">= 250,000", load => load >= 250_000);
        ReportAtLeast("load, random", PeerKind.Mvcc, "keys/s", 0.5, PeerKind.Tree);
        Report("puts over existing keys, random", PeerKind.Mvcc, "keys/s", ">= half of its load",
            rate => rate >= 0.5 * Measured("load, random", PeerKind.Mvcc));
        ReportFile("random");
        ReportReads();
    }

    private void ReportFile(string order)
    {
        Report($"file after the load, {order}", PeerKind.Tree, "x raw bytes", "<= 1.3", ratio => ratio <= 1.3);
        Report($"file after the load, {order}", PeerKind.Mvcc, "x raw bytes", "", null);
    }

    private void ReportReads()
    {
        foreach (string store in new[] { PeerKind.Tree, PeerKind.Mvcc })
        {
            foreach (string what in new[] { "point reads, 1 thread", "point reads, 2 threads" })
                ReportAtLeast(what, store, "/s", 1, PeerKind.LmdbName);
            Report("bytes allocated per point read", store, "", "0", bytes => bytes < 0.01);
        }
        ReportAtLeast("ranges of 100", PeerKind.Tree, "/s", 1, PeerKind.LmdbName);
        ReportAtLeast("ranges of 100", PeerKind.Mvcc, "/s", 1, PeerKind.LmdbName);
        Report("full scan", PeerKind.Tree, "GB/s", ">= 2", rate => rate >= 2);
        Report("full scan", PeerKind.Mvcc, "GB/s", "", null);
    }

    private void Run(PeerKind kind, Workload workload, Action<IPeer> then)
    {
        string order = workload.Name;
        string directory = Path.Combine(root, $"{kind.Name}-{order}".Replace(' ', '-'));
        Directory.CreateDirectory(directory);
        using (IPeer peer = kind.Open(directory, null))
        {
            Put($"load, {order}", kind, Load(peer, workload.Order(1, ascending: true), workload));
            peer.Finish();
            Put($"file after the load, {order}", kind, peer.FileBytes() / (double)((long)count * Workload.EntryBytes));
            then(peer);
        }
        Directory.Delete(directory, recursive: true);
    }

    private void ReadAndPut(PeerKind kind, IPeer peer, Workload workload)
    {
        int[] numbers = workload.Order(2);
        int[] others = workload.Order(3);
        peer.PointReads(numbers, workload);
        Put("point reads, 1 thread", kind, Timing.BestRate(count, () => peer.PointReads(numbers, workload)));
        Put("point reads, 2 threads", kind, Timing.BestRate(2.0 * count, () =>
        {
            var other = new Thread(() => peer.PointReads(numbers, workload));
            other.Start();
            peer.PointReads(others, workload);
            other.Join();
        }));
        long allocated = GC.GetAllocatedBytesForCurrentThread();
        peer.PointReads(numbers, workload);
        Put("bytes allocated per point read", kind, (GC.GetAllocatedBytesForCurrentThread() - allocated) / (double)count);
        int[] starts = numbers[..(count / 10)];
        Put("ranges of 100", kind, Timing.BestRate(starts.Length, () => peer.Ranges(starts, workload)));
        Put("full scan", kind, Timing.BestRate(peer.Scan() / 1e9, () => peer.Scan()));
        if (peer is LoggedPeer or LocalPeer)
            Put("puts over existing keys, random", kind, Load(peer, workload.Order(5), workload));
    }

    private static double Load(IPeer peer, int[] numbers, Workload workload) => numbers.Length / Timing.Milliseconds(() =>
    {
        for (int at = 0; at < numbers.Length; at += BatchKeys)
            peer.Load(numbers.AsSpan(at, Math.Min(BatchKeys, numbers.Length - at)), workload);
        peer.Settle();
    }) * 1000;

    private double Measured(string what, string store) => _figures[(what, store)];

    private void ReportAtLeast(string what, string store, string unit, double ratioMin, string peer)
    {
        Func<double, bool>? meets = null;
        if (_figures.TryGetValue((what, peer), out double beside))
            meets = figure => figure >= ratioMin * beside;
        Report(what, store, unit, ratioMin == 1 ? $">= {peer}" : $">= {Figure.Text(ratioMin)} x {peer}", meets);
    }

    private void Put(string what, PeerKind kind, double figure)
    {
        _figures[(what, kind.Name)] = figure;
        Console.Error.WriteLine($"    {kind.Name}: {what}: {Figure.Text(figure)}");
    }

    private void Report(string what, string store, string unit, string target, Func<double, bool>? meets)
    {
        if (!_figures.TryGetValue((what, store), out double measured))
            return;
        report.Add(new Figure(store == PeerKind.Mvcc ? what : $"{what}: {store}", measured, unit)
        {
            Peers = [.. kinds.Where(kind => kind.Name != store && _figures.GetValueOrDefault((what, kind.Name)) > 0.01)
                .Select(kind => new PeerFigure(kind.Name, Measured(what, kind.Name)))],
            Target = target,
            Passes = meets?.Invoke(measured),
        });
    }
}
