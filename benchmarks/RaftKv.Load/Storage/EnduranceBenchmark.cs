using System.Diagnostics;
using RaftKv.Load.Storage.Peers;

namespace RaftKv.Load.Storage;

/// <summary>
/// Puts over existing keys for minutes, in a local store that maintains itself. File, memory and waits of the last minute stand
/// beside those of the second one: in the first the history grows to its length.
/// </summary>
internal sealed class EnduranceBenchmark(string root, int keys, int minutes, List<Figure> report)
{
    private const int BatchPuts = 100;
    private const int KeysPerLoad = 1000;
    private const long CacheBytes = 64L << 20;

    private readonly Workload _workload = new(keys, scattered: true);
    private readonly Random _random = new(1);
    private readonly int[] _numbers = new int[BatchPuts];
    private readonly List<Minute> _minutes = [];
    private double _longestBare;

    // The times are milliseconds for a commit, including its flush and its share of the maintenance.
    private sealed record Minute(long Puts, double P99, double Longest, double FileBytes, double ProcessBytes);

    public void Run()
    {
        string directory = Path.Combine(root, "endurance");
        using (var peer = new LocalPeer(directory, CacheBytes))
        {
            int[] all = _workload.Order(1);
            for (int at = 0; at < keys; at += KeysPerLoad)
                peer.Load(all.AsSpan(at, Math.Min(KeysPerLoad, keys - at)), _workload);
            using var bare = new BareFlushes(Path.Combine(root, "bare"));
            for (int minute = 0; minute < minutes; minute++)
                _minutes.Add(RunMinute(peer));
            _longestBare = bare.Longest();
        }
        Directory.Delete(directory, recursive: true);
        Report();
    }

    private Minute RunMinute(LocalPeer peer)
    {
        List<double> waits = [];
        double fileBytes = 0;
        long started = Stopwatch.GetTimestamp();
        while (Stopwatch.GetElapsedTime(started) < TimeSpan.FromMinutes(1))
        {
            for (int i = 0; i < BatchPuts; i++)
                _numbers[i] = _random.Next(keys);
            waits.Add(Timing.Milliseconds(() => peer.Load(_numbers, _workload)));
            fileBytes = Math.Max(fileBytes, peer.FileBytes());
        }
        using Process process = Process.GetCurrentProcess();
        var minute = new Minute(waits.Count * (long)BatchPuts, Timing.Percentile(waits, 0.99), waits.Max(), fileBytes, process.WorkingSet64);
        Console.Error.WriteLine($"    {minute}");
        return minute;
    }

    private void Report()
    {
        (Minute early, Minute last) = (_minutes[1], _minutes[^1]);
        string puts = $"{_minutes.Sum(minute => minute.Puts) / 1e6:F1} million puts over {keys:N0} keys in {minutes} minutes";
        ReportFlat($"file after {puts}", last.FileBytes / 1e6, early.FileBytes / 1e6, "MB");
        ReportFlat("memory of the process", last.ProcessBytes / 1e6, early.ProcessBytes / 1e6, "MB");
        report.Add(new Figure("p99 of a commit, in the last minute", last.P99, "ms")
        {
            Peers = [("second minute", early.P99)],
        });
        double longest = _minutes.Max(minute => minute.Longest);
        report.Add(new Figure("the longest of all", longest, "ms")
        {
            Peers = [("a bare write and flush of 4 KiB beside it", _longestBare)],
            Target = "<= 50",
            Passes = longest <= 50,
        });
    }

    private void ReportFlat(string what, double last, double early, string unit) => report.Add(new Figure(what, last, unit)
    {
        Peers = [("second minute", early)],
        Target = "<= 1.1 x second minute",
        Passes = last <= 1.1 * early,
    });
}
