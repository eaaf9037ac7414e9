using System.Buffers;
using System.Net;
using DotNext.IO;
using DotNext.Net.Cluster.Consensus.Raft;
using DotNext.Net.Cluster.Consensus.Raft.Membership;
using DotNext.Net.Cluster.Consensus.Raft.StateMachine;

namespace RaftKv.Load.Clusters;

/// <summary>Three members of DotNext.Net.Cluster in this process, over TCP on loopback, each with its log on the disk.</summary>
/// <remarks>They take no snapshots.</remarks>
internal sealed class DotNextCluster : IAsyncDisposable
{
    private const int AttemptsMax = 300;

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);

    private readonly List<(RaftCluster Member, WriteAheadLog Log, Machine Machine)> _members = [];
    private RaftCluster _leader = null!;

    /// <param name="directory">Where the logs are.</param>
    /// <param name="newReplica">Makes what applies the commands of one member, or null to ignore them.</param>
    public static async Task<DotNextCluster> StartAsync(string directory, Func<Action<byte[]>?> newReplica)
    {
        IPEndPoint[] addresses = [.. Loopback.FreePorts(3).Select(port => new IPEndPoint(IPAddress.Loopback, port))];
        DotNextCluster cluster = new();
        // With a timeout of a second, a thousand callers unseat the leader.
        foreach (IPEndPoint address in addresses)
        {
            RaftCluster.TcpConfiguration settings = new(address)
            {
                ColdStart = false, ConfigurationStorage = null, LowerElectionTimeout = 4000, UpperElectionTimeout = 6000,
            };
            await cluster.StartMemberAsync(settings, addresses, directory, newReplica());
        }
        EndPoint leader = (await cluster._members[0].Member.WaitForLeaderAsync(TimeSpan.FromMinutes(1))).EndPoint;
        cluster._leader = cluster._members[Array.IndexOf(addresses, leader)].Member;
        await cluster._leader.WaitForLeadershipAsync(CancellationToken.None);
        return cluster;
    }

    /// <summary>Starts one member, which stops with this object.</summary>
    public async Task<RaftCluster> StartMemberAsync(
        RaftCluster.TcpConfiguration settings, IPEndPoint[] addresses, string directory, Action<byte[]>? apply)
    {
        var initialMembers = ((InMemoryClusterConfigurationStorage<EndPoint>)settings.ConfigurationStorage!).CreateInitialConfigurationBuilder();
        initialMembers.UnionWith(addresses);
        initialMembers.Build();
        string folder = Path.Combine(directory, Path.GetRandomFileName());
        Machine machine = new(Directory.CreateDirectory(Path.Combine(folder, "snapshots")), apply);
        await machine.RestoreAsync(CancellationToken.None);
        // Each chunk is mapped into memory. With those of one page a process soon has more mappings than Linux allows.
        WriteAheadLog log = new(new WriteAheadLog.Options { Location = Path.Combine(folder, "log"), ChunkSize = 1 << 20 }, machine);
        RaftCluster member = new(settings) { AuditTrail = log };
        _members.Add((member, log, machine));
        await member.StartAsync(CancellationToken.None);
        return member;
    }

    /// <summary>Returns when the leader has applied a command.</summary>
    public async ValueTask<bool> ReplicateAsync(ReadOnlyMemory<byte> command)
    {
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                await _leader.ReplicateAsync(command);
                return true;
            }
            catch (NotLeaderException) when (attempt < AttemptsMax)
            {
                await Task.Delay(Pause);
                _leader = _members.Find(static one => one.Member.Leader is { IsRemote: false }).Member ?? _leader;
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach ((RaftCluster member, WriteAheadLog log, Machine machine) in _members)
        {
            await member.StopAsync(CancellationToken.None);
            await member.DisposeAsync();
            await log.DisposeAsync();
            await machine.DisposeAsync();
        }
    }

    private sealed class Machine(DirectoryInfo snapshots, Action<byte[]>? apply) : SimpleStateMachine(snapshots)
    {
        protected override ValueTask<bool> ApplyAsync(LogEntry entry, CancellationToken token)
        {
            if (!entry.IsConfiguration && entry.TryGetPayload(out ReadOnlySequence<byte> command) && !command.IsEmpty)
                apply?.Invoke(command.ToArray());
            return ValueTask.FromResult(false);
        }

        protected override ValueTask PersistAsync(IAsyncBinaryWriter writer, CancellationToken token) => throw new NotSupportedException();

        protected override ValueTask RestoreAsync(FileInfo snapshotFile, CancellationToken token) => throw new NotSupportedException();
    }
}
