using System.Diagnostics;
using System.Globalization;
using RaftKv.Load.Storage.Peers;

namespace RaftKv.Load.Storage;

/// <summary>
/// How long opening a local store takes, including the replay of its log. The data is written by a process of its own, which is killed with SIGKILL
/// at several points between its checkpoints. The slowest opening counts.
/// </summary>
internal sealed class OpeningBenchmark(string root, List<Figure> report)
{
    private const int BatchKeys = 1000;
    private const string FillCommand = "fill";
    private const string PutNewCommand = "put-new-until-killed";
    private const string PutOverCommand = "put-over-until-killed";

    // A checkpoint is due after about 50 batches of random overwrites, or about 240 batches of new keys.
    private static readonly int[] BatchesBeforeKill = [50, 100, 230, 260, 480];

    public void Run(int count)
    {
        string directory = Path.Combine(root, count.ToString(CultureInfo.InvariantCulture));
        string keys = count.ToString("N0", CultureInfo.InvariantCulture);
        using (Process fill = ChildProcess.Start(FillCommand, directory, $"{count}"))
            fill.WaitForExit();
        Report($"opening {keys} keys after a clean stop", Open(directory, acknowledged: 1), millisecondsMax: 50);
        double afterNewKeys = BatchesBeforeKill.Select((batches, run) =>
            Open(directory, PutAndKill(PutNewCommand, directory, count + (run * 1000 * BatchKeys), batches))).Max();
        Report($"opening after kill -9, {keys} keys while new keys were put in order", afterNewKeys, millisecondsMax: 500);
        double afterOverwrites = BatchesBeforeKill.Max(batches => Open(directory, PutAndKill(PutOverCommand, directory, count, batches)));
        Report($"opening after kill -9, {keys} keys while keys were put over at random", afterOverwrites, millisecondsMax: 500);
        Directory.Delete(directory, recursive: true);
    }

    /// <summary>What the process of its own does; whether the arguments ask for that.</summary>
    public static bool RunAsChild(string[] args)
    {
        if (args.Length != 3 || args[0] is not (FillCommand or PutNewCommand or PutOverCommand))
            return false;
        int count = int.Parse(args[2], CultureInfo.InvariantCulture);
        using var peer = new LocalPeer(args[1]);
        var workload = new Workload(count, scattered: false);
        IEnumerable<int[]> batches = args[0] switch
        {
            FillCommand => NewKeys(0).Take(count / BatchKeys),
            PutNewCommand => NewKeys(count),
            _ => OldKeys(workload),
        };
        foreach (int[] numbers in batches)
        {
            peer.Load(numbers, workload);
            if (args[0] != FillCommand)
                Console.WriteLine(peer.Store.Revision);
        }
        return true;
    }

    private static IEnumerable<int[]> NewKeys(int from)
    {
        for (; ; from += BatchKeys)
            yield return [.. Enumerable.Range(from, BatchKeys)];
    }

    private static IEnumerable<int[]> OldKeys(Workload workload)
    {
        int[] numbers = workload.Order(9);
        for (int at = 0; ; at = (at + BatchKeys) % numbers.Length)
            yield return numbers[at..(at + BatchKeys)];
    }

    // Returns the last acknowledged revision.
    private static long PutAndKill(string command, string directory, int count, int batches)
    {
        using Process process = ChildProcess.Start(command, directory, $"{count}");
        string line = "";
        for (int batch = 0; batch < batches; batch++)
            line = process.StandardOutput.ReadLine() ?? throw new InvalidOperationException("The writing process ended by itself.");
        process.Kill();
        process.WaitForExit();
        return long.Parse(line, CultureInfo.InvariantCulture);
    }

    private static double Open(string directory, long acknowledged)
    {
        long started = Stopwatch.GetTimestamp();
        using var peer = new LocalPeer(directory);
        double milliseconds = Stopwatch.GetElapsedTime(started).TotalMilliseconds;
        return peer.Store.Revision >= acknowledged
            ? milliseconds
            : throw new InvalidOperationException($"Revision {acknowledged} was acknowledged, but the store ends at {peer.Store.Revision}.");
    }

    private void Report(string what, double milliseconds, int millisecondsMax) =>
        report.Add(new Figure(what, milliseconds, "ms") { Target = $"< {millisecondsMax}", Passes = milliseconds < millisecondsMax });
}
