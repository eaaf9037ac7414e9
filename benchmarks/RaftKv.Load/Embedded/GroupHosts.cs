using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Load.Embedded;

/// <summary>Three hosts in this process that run the same groups, with the libraries that this copy was loaded with.</summary>
internal sealed class GroupHosts : IAsyncDisposable
{
    private readonly List<NodeHost> _hosts = [];
    private readonly List<RaftNode[]> _groups = [];
    private readonly string _directory;
    private readonly byte[] _payload;

    private GroupHosts(string directory, int payloadBytes) => (_directory, _payload) = (directory, new byte[payloadBytes]);

    /// <summary>Starts the groups, and writes to each.</summary>
    /// <returns>The hosts, the seconds until every group had a leader, and <see cref="ProposeAsync"/>.</returns>
    public static async Task<(IAsyncDisposable, double, Func<int, TimeSpan, Task<(double, double)>>)> OpenAsync(
        string directory, int groupCount, int quiesceTicks, int payloadBytes)
    {
        GroupHosts hosts = new(directory, payloadBytes);
        await hosts.OpenHostsAsync(quiesceTicks);
        long start = Stopwatch.GetTimestamp();
        for (int group = 0; group < groupCount; group++)
        {
            List<RaftNode> members = [];
            foreach (NodeHost host in hosts._hosts)
                members.Add(await host.StartGroupAsync(new GroupId(group), [], new MemoryMachine()));
            hosts._groups.Add([.. members]);
        }
        RaftNode[] nodes = [.. hosts._groups.SelectMany(members => members)];
        await Task.WhenAll(nodes.Select(node => node.WaitForLeaderAsync()));
        double startSeconds = Stopwatch.GetElapsedTime(start).TotalSeconds;
        await Task.WhenAll(nodes.Select(node => node.ProposeAsync(hosts._payload).AsTask()));
        return (hosts, startSeconds, hosts.ProposeAsync);
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_hosts.Select(host => host.DisposeAsync().AsTask()));
        Directory.Delete(_directory, recursive: true);
    }

    // Spreads the callers over the groups' leaders. Returns the rate, and the process's CPU time for each proposal in microseconds.
    private async Task<(double, double)> ProposeAsync(int callerCount, TimeSpan duration)
    {
        (long start, TimeSpan cpuTimeBefore) = (Stopwatch.GetTimestamp(), Environment.CpuUsage.TotalTime);
        long[] counts = await Task.WhenAll(Enumerable.Range(0, callerCount).Select(caller => Task.Run(async () =>
        {
            RaftNode[] members = _groups[caller % _groups.Count];
            RaftNode leader = members.FirstOrDefault(member => member.Status.Raft.Role == Role.Leader) ?? members[0];
            long count = 0;
            for (; Stopwatch.GetElapsedTime(start) < duration; count++)
                await leader.ProposeAsync(_payload);
            return count;
        })));
        TimeSpan cpuTime = Environment.CpuUsage.TotalTime - cpuTimeBefore;
        return (counts.Sum() / Stopwatch.GetElapsedTime(start).TotalSeconds, cpuTime.TotalMicroseconds / counts.Sum());
    }

    private async Task OpenHostsAsync(int quiesceTicks)
    {
        Socket[] sockets = [Loopback.Bind(), Loopback.Bind(), Loopback.Bind()];
        Dictionary<NodeId, EndPoint> members = [];
        for (int i = 0; i < sockets.Length; i++)
            members.Add(new NodeId(i + 1), sockets[i].LocalEndPoint!);
        for (int i = 0; i < sockets.Length; i++)
        {
            _hosts.Add(await NodeHost.OpenAsync(new RaftNodeOptions
            {
                NodeId = new NodeId(i + 1),
                DataDirectory = Path.Combine(_directory, $"host{i + 1}"),
                ListenSocket = sockets[i],
                Members = members,
                QuiesceTicks = quiesceTicks,
            }));
        }
    }
}
