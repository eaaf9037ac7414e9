using System.Net;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Samples.CustomStateMachine;

/// <summary>Runs three members of the ledger in this process. Each has its own directory and socket, as it would on a separate host.</summary>
internal sealed class Bank : IAsyncDisposable
{
    private const int Members = 3;

    private readonly List<(RaftNode Node, LedgerMachine Ledger)> _members = [];

    private Bank()
    {
    }

    /// <summary>
    /// Picks free addresses for the members. They must stay the same across restarts, because the stored configuration contains them.
    /// </summary>
    public static IPEndPoint[] DrawAddresses() => [.. FreePorts.Pick(Members)];

    /// <summary>Starts or restarts the members.</summary>
    public static async Task<Bank> OpenAsync(string directory, IPEndPoint[] addresses)
    {
        Bank bank = new();
        for (int i = 0; i < Members; i++)
        {
            RaftNodeOptions options = new()
            {
                ClusterId = "bank",
                NodeId = new NodeId(i + 1),
                DataDirectory = Path.Combine(directory, $"member-{i + 1}"),
                Listen = addresses[i],
                // Long enough to outlast elections and a busy disk, so that no transfer ends with an unknown outcome.
                RequestTimeout = TimeSpan.FromSeconds(60),
                Members = addresses.Select((address, place) => (Id: new NodeId(place + 1), address))
                    .ToDictionary(member => member.Id, member => (EndPoint)member.address),
            };
            // Far below the default, so that this short run writes checkpoints.
            LedgerMachine ledger = new() { CheckpointBytes = 10_000 };
            bank._members.Add((await RaftNode.StartAsync(options, ledger), ledger));
        }
        return bank;
    }

    public Task<NodeId> WaitForLeaderAsync() => _members[0].Node.WaitForLeaderAsync();

    /// <summary>Proposes a transfer at a member. A member that is not the leader forwards it.</summary>
    /// <returns>Whether the transfer was made. It is refused if the funds are insufficient.</returns>
    public async Task<bool> MoveAsync(int member, Transfer transfer) =>
        (await _members[member % Members].Node.ProposeAsync(transfer.Encode())).Payload.Span[0] == 1;

    /// <summary>Reads a member's balances with a linearizable read, which includes every acknowledged transfer.</summary>
    public async Task<long[]> AuditAsync(int member)
    {
        await _members[member].Node.ReadBarrierAsync();
        return _members[member].Ledger.Audit();
    }

    public async ValueTask DisposeAsync()
    {
        foreach ((RaftNode node, LedgerMachine _) in _members)
            await node.DisposeAsync();
    }
}
