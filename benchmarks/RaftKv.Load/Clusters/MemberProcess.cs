using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Load.Clusters;

/// <summary>A member that runs in a process of its own, so that it allocates apart.</summary>
internal static class MemberProcess
{
    private const string Command = "as-member";

    public static Process Start(int id, IPEndPoint[] addresses, string directory, int electionTicks = 10) =>
        ChildProcess.Start([Command, $"{id}", $"{electionTicks}", directory, .. addresses.Select(address => $"{address}")]);

    /// <summary>How a member of such a cluster is set up.</summary>
    public static RaftNodeOptions Setup(int id, IPEndPoint[] addresses, string directory, Socket? socket, int electionTicks = 10) => new()
    {
        NodeId = new NodeId(id),
        DataDirectory = Path.Combine(directory, $"node{id}"),
        ListenSocket = socket,
        ElectionTicks = electionTicks,
        Listen = socket is null ? addresses[id - 1] : null,
        Members = Enumerable.Range(1, addresses.Length).ToDictionary(i => new NodeId(i), i => (EndPoint)addresses[i - 1]),
    };

    /// <summary>If the arguments ask for a member, runs until the process that started it is gone or kills it.</summary>
    public static async Task<bool> RunAsChildAsync(string[] args)
    {
        if (args is not [Command, var id, var electionTicks, var directory, .. var addresses])
            return false;
        RaftNodeOptions setup = Setup(int.Parse(id, null), [.. addresses.Select(IPEndPoint.Parse)], directory, null, int.Parse(electionTicks, null));
        await using RaftNode node = await RaftNode.StartAsync(setup, new MemoryMachine());
        await Console.In.ReadToEndAsync();
        return true;
    }
}
