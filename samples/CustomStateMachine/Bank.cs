using System.Net;
using Microsoft.Extensions.Hosting;
using RaftKv.Hosting;
using RaftKv.Node;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Samples.CustomStateMachine;

/// <summary>Runs three replicas in this process. Each has its own host, directory and socket, as it would on a separate machine.</summary>
internal sealed class Bank : IAsyncDisposable
{
    public const int Members = 3;

    private readonly IHost[] _replicas;

    private Bank(IHost[] replicas) => _replicas = replicas;

    /// <summary>
    /// Picks free addresses for the members. They must stay the same across restarts, because the stored configuration contains them.
    /// </summary>
    public static IPEndPoint[] DrawAddresses() => [.. FreePorts.Pick(Members)];

    /// <summary>Starts or restarts the replicas of a cluster. With a backup, the cluster must be new.</summary>
    public static async Task<Bank> OpenAsync(string directory, string clusterId, IPEndPoint[] addresses, string? backup = null)
    {
        IHost[] replicas = [.. Enumerable.Range(1, Members).Select(id => Replica.Build(
        [
            $"--RaftNode:ClusterId={clusterId}",
            $"--RaftNode:NodeId={id}",
            $"--RaftNode:Members={string.Join(',', addresses.Select((address, index) => $"{index + 1}={address}"))}",
            $"--RaftNode:DataDirectory={Path.Combine(directory, $"{clusterId}-{id}")}",
            // Long enough to outlast elections and a busy disk, so that no transfer ends with an unknown outcome.
            "--RaftNode:RequestTimeout=00:01:00",
            "--Logging:LogLevel:Default=Error",
            $"--restore={backup}",
        ]))];
        await Task.WhenAll(replicas.Select(replica => replica.StartAsync()));
        return new Bank(replicas);
    }

    /// <summary>Proposes a transfer at a member. A member that is not the leader forwards it.</summary>
    /// <returns>Whether the transfer was made. It is refused if the funds are insufficient.</returns>
    public async Task<bool> MoveAsync(int member, Transfer transfer) =>
        (await GetLedger(member).ProposeAsync(transfer.Encode())).Payload.Span[0] == 1;

    /// <summary>Reads a member's ledger with a linearizable read, which includes every acknowledged command.</summary>
    public ValueTask<(long[] Balances, long Day)> AuditAsync(int member) => GetLedger(member).ReadAsync(ledger => (ledger.Audit(), ledger.Day));

    public async Task BackupAsync(string path)
    {
        RaftNode node = await GetLedger(0).GetNodeAsync();
        await using FileStream file = new(path, new FileStreamOptions
        {
            Mode = FileMode.CreateNew, Access = FileAccess.Write, Options = FileOptions.WriteThrough,
        });
        await node.BackupAsync(file);
    }

    public async ValueTask DisposeAsync()
    {
        // A host's stop blocks until its member has closed, so each gets its own thread.
        await Task.WhenAll(_replicas.Select(replica => Task.Run(() => replica.StopAsync())));
        foreach (IHost replica in _replicas)
            replica.Dispose();
    }

    private HostedNode<LedgerMachine> GetLedger(int member) => Replica.GetLedger(_replicas[member % Members].Services);
}
