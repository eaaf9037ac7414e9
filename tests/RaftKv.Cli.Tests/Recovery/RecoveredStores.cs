using System.Net;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Cli.Tests.Recovery;

/// <summary>Up to three embedded stores in a folder. Members 2 and 3 join through member 1.</summary>
internal sealed class RecoveredStores(string folder) : RecoveredCluster, IAsyncDisposable
{
    private readonly IPEndPoint[] _addresses = [.. Enumerable.Range(0, 3).Select(_ => new IPEndPoint(IPAddress.Loopback, TestServer.FreePort()))];
    private readonly Dictionary<int, KeyValueStore> _stores = [];

    public KeyValueStoreOptions Options(int member, string clusterId = "new", BackupOptions? backup = null, RestoreOptions? restore = null) => new()
    {
        NodeId = new NodeId(member),
        ClusterId = clusterId,
        DataDirectory = Path.Combine(folder, $"member{member}"),
        Listen = _addresses[member - 1],
        Members = member == 1 ? new Dictionary<NodeId, EndPoint> { [new NodeId(1)] = _addresses[0] } : [],
        JoinThrough = member == 1 ? null : _addresses[0],
        Backup = backup,
        Restore = restore,
        TickInterval = TimeSpan.FromMilliseconds(50),
        LogSegmentBytes = 1 << 20,
        RequestTimeout = Until.WaitLimit,
        StopTimeout = TimeSpan.FromSeconds(1),
    };

    public async Task StartAsync(int member, RestoreOptions? restore = null) =>
        _stores[member] = await KeyValueStore.OpenAsync(Options(member, restore: restore));

    public override async Task StopAsync(int member)
    {
        await _stores[member].DisposeAsync();
        _stores.Remove(member);
    }

    public async ValueTask DisposeAsync() => await Task.WhenAll(_stores.Values.Select(static store => store.DisposeAsync().AsTask()));

    protected override Task JoinAsync(int member) => StartAsync(member);

    protected override Task<bool> IsVoterAsync(int member) =>
        Task.FromResult(_stores[member].Status.IsReady && _stores[member].Members.List().Count(static one => one.Kind == MemberKind.Voter) == 3);

    protected override async Task AppendAsync(int member, byte[] value) => await _stores[member].PutAsync("last"u8.ToArray(), value);

    protected override async Task<IEnumerable<byte[]>> ReadAsync(int member) =>
        (await _stores[member].RangeAsync(KeyRange.All)).Items.Select(static pair => pair.Value.ToArray());
}
