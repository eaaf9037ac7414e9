using System.Net;
using RaftKv.Raft;
using RaftKv.Testing.Network;

namespace RaftKv.Node.Tests.Support;

/// <summary>How new members reach a cluster.</summary>
public enum JoinMethod
{
    Peers,
    Added,
    JoinThrough,
    CustomTransport,
}

/// <summary>Up to three nodes with an <see cref="InMemoryList"/>.</summary>
/// <param name="method">How members 2 and 3 join.</param>
/// <param name="bySnapshot">Whether the log is released early, so that they need a snapshot.</param>
internal sealed class RecoveredNodes(JoinMethod method, bool bySnapshot) : RecoveredCluster, IAsyncDisposable
{
    private readonly TemporaryFolder _directory = new();
    private readonly MemoryNetwork _network = new();
    private readonly ReservedPort[] _ports = [new(), new(), new()];
    private readonly List<ReservedPort> _formerPorts = [];
    private readonly Dictionary<int, (RaftNode Node, InMemoryList Machine)> _members = [];

    public string ClusterId { get; set; } = "old";

    public RaftNode this[int member] => _members[member].Node;

    public InMemoryList Machine(int member) => _members[member].Machine;

    public string DirectoryOf(int member) => Path.Combine(_directory.Path, $"node{member}");

    /// <summary>Bootstraps a cluster of member 1, writes the values, and stops it.</summary>
    public async Task FillAsync()
    {
        await StartAsync(1, isAlone: true);
        await Until.Bootstrapped(this[1]);
        await Task.WhenAll(Values.Select(value => AppendAsync(1, value)));
        await Until.True(() => !bySnapshot || this[1].Status.Raft.Base.Index > LogIndex.Zero, "the log is released");
        await StopAsync(1);
    }

    public async Task ForceAsync(string clusterId)
    {
        ClusterRecovery.ForceNewCluster(DirectoryOf(1), ClusterId = clusterId);
        await StartAsync(1);
        await Until.Bootstrapped(this[1]);
    }

    /// <summary>Gives a stopped member another port, and returns its new address.</summary>
    public EndPoint Move(int member)
    {
        _formerPorts.Add(_ports[member - 1]);
        return (_ports[member - 1] = new ReservedPort()).Address;
    }

    public async Task StartAsync(int member, bool isAlone = false)
    {
        InMemoryList machine = new() { CheckpointBytes = bySnapshot ? 1 : long.MaxValue };
        _members[member] = (await RaftNode.StartAsync(Options(member, isAlone), machine), machine);
    }

    public RaftNodeOptions Options(int member, bool isAlone = false) => new()
    {
        NodeId = method == JoinMethod.Peers ? new RaftNodeOptions().NodeId : new NodeId(member),
        ClusterId = ClusterId,
        DataDirectory = DirectoryOf(member),
        ListenSocket = method == JoinMethod.CustomTransport ? null : _ports[member - 1].Bind(),
        OpenTransport = method == JoinMethod.CustomTransport ? setup => _network.Open(setup.NodeId, setup.Receiver, setup.Snapshots) : null,
        Peers = method == JoinMethod.Peers ? string.Join(',', _ports.Take(isAlone ? 1 : 3).Select(static port => port.Address)) : null,
        Voters = isAlone && method == JoinMethod.Peers ? 1 : new RaftNodeOptions().Voters,
        Members = member == 1 && method != JoinMethod.Peers ? new Dictionary<NodeId, EndPoint> { [new NodeId(1)] = AddressOf(1) } : [],
        JoinsExisting = member > 1 && method is JoinMethod.Added or JoinMethod.CustomTransport,
        JoinThrough = member > 1 && method == JoinMethod.JoinThrough ? AddressOf(1) : null,
        TickInterval = TimeSpan.FromMilliseconds(30),
        RequestTimeout = Until.WaitLimit,
        StopTimeout = TimeSpan.FromSeconds(1),
        LogSegmentBytes = 1 << 20,
        LogBytesKeptMax = bySnapshot ? 0 : new RaftNodeOptions().LogBytesKeptMax,
        ReleaseEntriesMin = bySnapshot ? 1 : new RaftNodeOptions().ReleaseEntriesMin,
    };

    public override async Task StopAsync(int member)
    {
        await this[member].DisposeAsync();
        _members.Remove(member);
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_members.Values.Select(static member => member.Node.DisposeAsync().AsTask()));
        Array.ForEach([.. _ports, .. _formerPorts], static port => port.Dispose());
        _directory.Dispose();
    }

    protected override async Task JoinAsync(int member)
    {
        await StartAsync(member);
        if (method is JoinMethod.Added or JoinMethod.CustomTransport)
            await this[1].Members.AddAsync(new NodeId(member), AddressOf(member));
    }

    protected override Task<bool> IsVoterAsync(int member)
    {
        Assert.DoesNotContain("two different clusters", this[member].Conflict ?? "", StringComparison.Ordinal);
        Assert.Null(this[member].Status.StopReason);
        return Task.FromResult(this[member].Status is { IsReady: true, Raft.Configuration: { Voters.Length: 3, IsJoint: false } });
    }

    protected override async Task AppendAsync(int member, byte[] value) => await this[member].ProposeAsync(value);

    protected override async Task<IEnumerable<byte[]>> ReadAsync(int member)
    {
        await this[member].ReadBarrierAsync();
        return Machine(member).Commands;
    }

    private EndPoint AddressOf(int member) =>
        method == JoinMethod.CustomTransport ? MemoryNetwork.AddressOf(new NodeId(member)) : _ports[member - 1].Address;
}
