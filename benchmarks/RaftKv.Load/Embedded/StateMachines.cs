using System.Diagnostics;
using System.Threading.Channels;
using RaftKv.Node;

namespace RaftKv.Load.Embedded;

/// <summary>
/// A counter on <see cref="InMemoryStateMachine"/>, beside a hand-written one and DotNext.Net.Cluster: the rate of proposals to the leader of three
/// members in this process, and the failover of three processes. The systems take turns, and each run has a new cluster.
/// </summary>
internal sealed class StateMachines : IMeasurement
{
    private const int InFlight = 256;
    private const string Rate = "256 proposals in flight";
    private const string Failover = "from `kill -9` of the leader to the next write";

    // DotNext's memory mappings grow with its log, up to the system's limit.
    private const int SecondsMax = 10;
    private const int WritesBeforeKill = 200;

    public string Name => "machines";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        Readings own = new("base class"), handWritten = new("hand-written"), dotNext = new(WritingMember.DotNext);
        byte[] payload = new byte[options.Size];
        int seconds = Math.Min(options.Seconds, SecondsMax);
        for (int run = 0; run < options.Runs; run++)
        {
            foreach (Readings readings in run % 2 == 0 ? new[] { handWritten, own } : [own, handWritten])
            {
                await using LoadCluster cluster = await LoadCluster.StartAsync(3, Folder(), usesBaseClass: readings == own);
                RaftNode leader = cluster.Leader;
                Add(readings, await ClosedLoop.RunAsync(InFlight, seconds, _ => leader.ProposeAsync(payload), isWarm: run > 0));
            }
            await using (DotNextCluster cluster = await DotNextCluster.StartAsync(Folder(), static () => null))
                Add(dotNext, await ClosedLoop.RunAsync(InFlight, seconds, _ => cluster.ReplicateAsync(payload), isWarm: run > 0));
            foreach (Readings readings in new[] { own, dotNext })
                readings.Add(Failover, await FailOverAsync(readings.Name, Folder()), "ms");
        }
        IReadOnlyList<Figure> figures = own.Beside(handWritten, dotNext);
        return [.. figures, Figure.AtLeast("share of the hand-written rate", 100 * figures[0].Value!.Value / figures[0].Peers[0].Value, 90, "%")];

        string Folder() => Path.Combine(directory, Path.GetRandomFileName());
    }

    private static void Add(Readings readings, Sample sample) =>
        readings.Add(Rate, sample.PerSecond, "/s", Target.RatioAtLeast(3) with { Peer = WritingMember.DotNext });

    private static async Task<double> FailOverAsync(string library, string directory)
    {
        int[] ports = Loopback.FreePorts(3);
        Process[] members = [.. Enumerable.Range(1, 3).Select(id => WritingMember.Start(library, id, ports, directory))];
        Channel<(Process Member, long At)> writes = Channel.CreateUnbounded<(Process, long)>();
        using CancellationTokenSource deadline = new(TimeSpan.FromMinutes(1));
        try
        {
            foreach (Process member in members)
            {
                member.OutputDataReceived += (_, line) => _ = long.TryParse(line.Data, out long at) && writes.Writer.TryWrite((member, at));
                member.BeginOutputReadLine();
            }
            Process leader = members[0];
            for (int count = 0; count < WritesBeforeKill;)
            {
                (Process writer, _) = await writes.Reader.ReadAsync(deadline.Token);
                (leader, count) = (writer, writer == leader ? count + 1 : 0);
            }
            long killedAt = Stopwatch.GetTimestamp();
            leader.Kill();
            (_, long writtenAt) = await writes.Reader.ReadAllAsync().FirstAsync(write => write.Member != leader, deadline.Token);
            return Stopwatch.GetElapsedTime(killedAt, writtenAt).TotalMilliseconds;
        }
        finally
        {
            foreach (Process member in members)
            {
                member.Kill();
                await member.WaitForExitAsync();
                member.Dispose();
            }
        }
    }
}
