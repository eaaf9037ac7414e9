using System.Diagnostics;
using System.Net;
using DotNext.Net.Cluster.Consensus.Raft;
using RaftKv.Node;

namespace RaftKv.Load.Clusters;

/// <summary>
/// A member of RaftKv or DotNext in its own process, with default timeouts. While it leads, it keeps writing, and prints the timestamp of each
/// completed write.
/// </summary>
internal static class WritingMember
{
    public const string DotNext = "DotNext";

    private const string Command = "as-writing-member";

    private static readonly byte[] Payload = new byte[8];

    public static Process Start(string library, int id, int[] ports, string directory) =>
        ChildProcess.Start([Command, library, $"{id}", directory, .. ports.Select(port => $"{port}")]);

    /// <summary>If the arguments ask for such a member, runs until the process that started it is gone or kills it.</summary>
    public static async Task<bool> RunAsChildAsync(string[] args)
    {
        if (args is not [Command, var library, var number, var directory, .. var ports])
            return false;
        IPEndPoint[] addresses = [.. ports.Select(port => new IPEndPoint(IPAddress.Loopback, int.Parse(port, null)))];
        int id = int.Parse(number, null);
        if (library == DotNext)
        {
            await using DotNextCluster cluster = new();
            RaftCluster member = await cluster.StartMemberAsync(
                new RaftCluster.TcpConfiguration(addresses[id - 1]) { ColdStart = false, ConfigurationStorage = null }, addresses, directory, null);
            await WriteAsync(() => member.Leader is { IsRemote: false }, async () => await member.ReplicateAsync(Payload.AsMemory()));
            return true;
        }
        await using RaftNode node = await RaftNode.StartAsync(MemberProcess.Setup(id, addresses, directory, null), new InMemoryCounter());
        await WriteAsync(() => node.Leader == node.NodeId, async () => await node.ProposeAsync(Payload));
        return true;
    }

    private static async Task WriteAsync(Func<bool> leads, Func<Task> write)
    {
        Task orphaned = Task.Factory.StartNew(Console.In.ReadToEnd, default, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        for (; !orphaned.IsCompleted; await Task.Delay(1))
        {
            if (!leads())
                continue;
            try
            {
                await write();
                Console.WriteLine(Stopwatch.GetTimestamp());
            }
            catch (Exception e) when (e is RaftKvException or NotLeaderException)
            {
                // The next leader writes instead.
            }
        }
    }
}
