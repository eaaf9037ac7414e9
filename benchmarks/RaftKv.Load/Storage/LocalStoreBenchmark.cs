using RaftKv.Load.Storage.Peers;

namespace RaftKv.Load.Storage;

/// <summary>
/// The local store beside other engines, with random keys of ten times the size of each engine's cache. Every commit is flushed. The reads follow the
/// overwrites, without any manual compaction. LMDB has no cache of its own, and the system's cache is not limited for any engine.
/// </summary>
internal sealed class LocalStoreBenchmark(string root, int count, IReadOnlyList<PeerKind> kinds, List<Figure> report)
{
    private const int BatchKeys = 1000;
    private const int DataPerCache = 10;

    private readonly Workload _workload = new(count, scattered: true);
    private readonly OrderedDictionary<(string What, string Unit), List<PeerFigure>> _rows = [];

    public void Run()
    {
        foreach (PeerKind kind in kinds.Where(kind => kind.Name != PeerKind.Tree))
        {
            string directory = Path.Combine(root, kind.Id);
            Directory.CreateDirectory(directory);
            using (IPeer peer = kind.Open(directory, Math.Max(1 << 20, (long)count * Workload.EntryBytes / DataPerCache)))
                Measure(kind, peer);
            Directory.Delete(directory, recursive: true);
        }
        foreach (((string what, string unit), List<PeerFigure> row) in _rows.Where(row => row.Value[0].Name == PeerKind.Mvcc))
        {
            report.Add(new Figure(what, row[0].Value, unit)
            {
                Peers = row[1..],
                Target = $">= {PeerKind.SqliteName}",
                Passes = row.Where(peer => peer.Name == PeerKind.SqliteName).Select(peer => (bool?)(row[0].Value >= peer.Value)).FirstOrDefault(),
            });
        }
    }

    private static void Require(PeerKind kind, long found, long expected)
    {
        if (found != expected)
            throw new InvalidOperationException($"{kind.Name} returned {found} instead of {expected}.");
    }

    private void Measure(PeerKind kind, IPeer peer)
    {
        Add(kind, "inserts in commits of 1,000", "keys/s", Commit(peer, _workload.Order(1, ascending: true), BatchKeys));
        Add(kind, "overwrites in commits of 1,000", "keys/s", Commit(peer, _workload.Order(2)[..(count / 2)], BatchKeys));
        Add(kind, "commits of one key", "/s", Commit(peer, _workload.Order(3)[..(count / 100)], 1));
        int[] keys = _workload.Order(4)[..(count / 2)];
        Add(kind, "reads of one key", "/s", Timing.BestRate(keys.Length, () => Require(kind, peer.PointReads(keys, _workload), keys.Length)));
        int[] starts = keys[..(count / 100)];
        Add(kind, "scans of 100 keys", "/s", Timing.BestRate(starts.Length, () => peer.Ranges(starts, _workload)));
        Add(kind, "scan of all keys", "keys/s", Timing.BestRate(count, () => Require(kind, peer.Scan(), (long)count * Workload.EntryBytes)));
    }

    private double Commit(IPeer peer, int[] numbers, int keysPerCommit) => 1000.0 * numbers.Length / Timing.Milliseconds(() =>
    {
        for (int at = 0; at < numbers.Length; at += keysPerCommit)
            peer.Load(numbers.AsSpan(at, Math.Min(keysPerCommit, numbers.Length - at)), _workload);
    });

    private void Add(PeerKind kind, string what, string unit, double rate)
    {
        _rows.TryAdd((what, unit), []);
        _rows[(what, unit)].Add(new PeerFigure(kind.Name, rate));
        Console.Error.WriteLine($"    {kind.Name}: {what}: {Figure.Text(rate, unit)}");
    }
}
