using System.Globalization;

namespace RaftKv.Load.Clusters;

/// <summary>What all members of a cluster have used since this was made. Threads are read from Linux's /proc.</summary>
internal sealed class ClusterUsage(ServerCluster cluster)
{
    private readonly Dictionary<string, ThreadUsage> _threads = ReadThreads(cluster);
    private readonly double _micros = ProcessorMicros(cluster);

    /// <summary>Processor time in microseconds.</summary>
    public double Micros() => ProcessorMicros(cluster) - _micros;

    /// <summary>Voluntary and forced context switches. Those of a thread that has ended meanwhile are lost.</summary>
    public long Switches() => Threads().Sum(thread => thread.Switches);

    /// <summary>Prints where the time went, by the names of threads.</summary>
    public void Print(long requests)
    {
        foreach (IGrouping<string, ThreadUsage> name in Threads().GroupBy(thread => thread.Name).OrderBy(name => name.Key, StringComparer.Ordinal))
        {
            (double micros, double switches) = (name.Sum(thread => thread.Micros), name.Sum(thread => thread.Switches));
            if (switches > 0)
                Console.WriteLine($"    {name.Key,-26} {name.Count(),3} threads {micros / requests,8:0.0} µs {switches / requests,6:0.00} switches");
        }
    }

    private static double ProcessorMicros(ServerCluster cluster) => cluster.Members.Sum(member => member.ProcessorTime.TotalMicroseconds);

    private static Dictionary<string, ThreadUsage> ReadThreads(ServerCluster cluster)
    {
        Dictionary<string, ThreadUsage> threads = [];
        foreach (ServerProcess member in cluster.Members.Where(_ => OperatingSystem.IsLinux()))
        {
            foreach (string thread in Directory.GetDirectories($"/proc/{member.Id}/task"))
            {
                try
                {
                    string[][] status = [.. File.ReadLines($"{thread}/status").Select(line => line.Split(':', 2, StringSplitOptions.TrimEntries))];
                    threads[thread] = new ThreadUsage(
                        $"{(member == cluster.Leader ? "leader" : "follower")} {status[0][1]}",
                        Number(File.ReadAllText($"{thread}/schedstat").Split(' ')[0]) / 1e3,
                        status.Where(line => line[0].EndsWith("ctxt_switches", StringComparison.Ordinal)).Sum(line => Number(line[1])));
                }
                catch (IOException) when (!Directory.Exists(thread))
                {
                    // The thread has just ended.
                }
            }
        }
        return threads;
    }

    private static long Number(string text) => long.Parse(text, CultureInfo.InvariantCulture);

    private IEnumerable<ThreadUsage> Threads() => ReadThreads(cluster).Select(now => _threads.TryGetValue(now.Key, out ThreadUsage? before)
        ? now.Value with { Micros = now.Value.Micros - before.Micros, Switches = now.Value.Switches - before.Switches }
        : now.Value);

    private sealed record ThreadUsage(string Name, double Micros, long Switches);
}
