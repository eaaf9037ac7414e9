using System.Net;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Samples.Cluster.Processes;
using RaftKv.Samples.SqliteLog;

namespace RaftKv.SqliteLog.Tests.Support;

/// <summary>Members in one process whose logs are in SQLite, over real sockets.</summary>
internal sealed class SqliteCluster : IAsyncDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly IReadOnlyList<IPEndPoint> _addresses = FreePorts.Pick(3);
    private readonly Dictionary<int, KeyValueStore> _running = [];
    private readonly Dictionary<int, WatchedStore> _stores = [];
    private readonly int _initialMembers;

    private SqliteCluster(int initialMembers) => _initialMembers = initialMembers;

    public LineLogger Log { get; } = new();

    public KeyValueStore this[int member] => _running[member];

    /// <summary>Starts the founders.</summary>
    public static async Task<SqliteCluster> StartAsync(int initialMembers)
    {
        SqliteCluster cluster = new(initialMembers);
        for (int member = 1; member <= initialMembers; member++)
            await cluster.OpenAsync(member);
        return cluster;
    }

    /// <summary>Three members, of which the third joined when the others had released their logs, and got the state.</summary>
    public static async Task<SqliteCluster> GrowAsync()
    {
        SqliteCluster cluster = await StartAsync(initialMembers: 2);
        await cluster.WriteUntilReleasedAsync();
        await cluster.OpenAsync(3);
        await Until.True(() => cluster[3].Status.Revision > 1 && cluster.Reported("Node 3, group 0 installed a snapshot"), "it has the state");
        await cluster.UntilAllVoteAsync();
        return cluster;
    }

    public async Task OpenAsync(int member) => _running[member] = await KeyValueStore.OpenAsync(new KeyValueStoreOptions
    {
        DataDirectory = DirectoryOf(member),
        OpenLog = folder => _stores[member] = new WatchedStore(new SqliteLogStore(folder)),
        NodeId = new NodeId(member),
        Members = Enumerable.Range(1, member <= _initialMembers ? _initialMembers : 0).ToDictionary(
            id => new NodeId(id), EndPoint (id) => _addresses[id - 1]),
        JoinThrough = member <= _initialMembers ? null : _addresses[0],
        Listen = _addresses[member - 1],
        RequestTimeout = Until.WaitLimit,
        CheckpointBytes = 64 * 1024,
        LogBytesKeptMax = 0,
        LoggerFactory = Log,
    });

    public async Task StopAsync(int member)
    {
        _running.Remove(member, out KeyValueStore? store);
        await store!.DisposeAsync();
    }

    public Task UntilAllVoteAsync() => Until.True(
        () => _running.Values.All(store => store.Members.List().Count(member => member.Kind == MemberKind.Voter) == 3), "all three vote");

    public string DirectoryOf(int member) => Path.Combine(_folder.Path, $"{member}");

    public WatchedStore StoreOf(int member) => _stores[member];

    public bool Reported(string words) => Log.Lines.Any(line => line.Contains(words, StringComparison.Ordinal));

    /// <summary>Writes through the first member until all that run have released what is in their logs now.</summary>
    public async Task WriteUntilReleasedAsync()
    {
        await this[1].PutAsync("filler", "first");
        long last = this[1].Status.Committed.Value;
        await Until.True(
            async () =>
            {
                await Task.WhenAll(Enumerable.Range(0, 20).Select(i => this[1].PutAsync($"filler/{i}", new string('x', 20_000)).AsTask()));
                return _running.Keys.All(member => _stores[member].Released > last);
            },
            "the members release their logs");
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_running.Values.Select(store => store.DisposeAsync().AsTask()));
        _folder.Dispose();
    }
}
