using RaftKv.Node.Tests.Support;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>A store that ran alone grows to three replicas with Peers, over real sockets.</summary>
[Long]
public sealed class PeersSettingTests : IAsyncDisposable
{
    private const int Stalled = 33;

    private readonly TemporaryFolder _directory = new();
    private readonly ReservedPort[] _ports = [new(), new(), new()];
    private readonly LineLogger _log = new();
    private readonly RaftNode[] _nodes = new RaftNode[3];
    private readonly ListMachine[] _machines = new ListMachine[3];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_replica_without_its_Peers_says_why_it_has_no_leader()
    {
        await GrowAsync();
        await StopAllAsync();

        await StartAsync(0, hasPeers: false);

        await Until.True(
            () => _log.LinesOf(Stalled).Any(line => line.Contains("neither Peers nor Listen is set", StringComparison.Ordinal)),
            "the cause is logged");
        Assert.Contains("Restore the previous settings", _nodes[0].Status.NotReadyReason, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_replica_that_lost_its_log_is_repaired(bool wasRemoved)
    {
        await GrowAsync();
        await _nodes[2].DisposeAsync();
        if (wasRemoved)
            await _nodes[0].Members.RemoveAsync(_nodes[2].NodeId, Token);
        Directory.Delete(Path.Combine(_directory.Path, "2", "wal"), recursive: true);

        await StartAsync(2, hasPeers: true);

        await Until.True(() => _nodes[2].Status.IsReady, "the replica is readmitted");
        Assert.Equal([[7]], _machines[2].Commands);
    }

    public async ValueTask DisposeAsync()
    {
        await StopAllAsync();
        Array.ForEach(_ports, port => port.Dispose());
        _directory.Dispose();
    }

    private Task StopAllAsync() => Task.WhenAll(_nodes.OfType<RaftNode>().Select(node => node.DisposeAsync().AsTask()));

    private async Task GrowAsync()
    {
        await StartAsync(0, hasPeers: false);
        await _nodes[0].ProposeAsync(new byte[] { 7 }, Token);
        await _nodes[0].DisposeAsync();
        for (int replica = 0; replica < _nodes.Length; replica++)
            await StartAsync(replica, hasPeers: true);
        await Until.True(
            () => _nodes.All(node => node.Status is { IsReady: true, Raft.Configuration: { Voters.Length: 3, IsJoint: false } }), "all three vote");
    }

    private async Task StartAsync(int replica, bool hasPeers) => _nodes[replica] = await RaftNode.StartAsync(
        new RaftNodeOptions
        {
            DataDirectory = Path.Combine(_directory.Path, $"{replica}"),
            Peers = hasPeers ? string.Join(',', _ports.Select(port => port.Address)) : null,
            ListenSocket = hasPeers ? _ports[replica].Bind() : null,
            TickInterval = TimeSpan.FromMilliseconds(20),
            RequestTimeout = Until.WaitLimit,
            StopTimeout = TimeSpan.FromSeconds(1),
            LoggerFactory = _log,
        },
        files => _machines[replica] = new TravellingList(files, 1),
        Token);
}
