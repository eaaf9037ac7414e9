using RaftKv.Client.Tests.Support;
using RaftKv.SqliteLog.Tests.Support;

[assembly: AssemblyFixture(typeof(Homes))]
// A compaction affects every test that shares the store, so those tests run one after another.
[assembly: CollectionBehavior(CollectionBehavior.CollectionPerAssembly)]

namespace RaftKv.Client.Tests.Support;

/// <summary>Where a store can be.</summary>
public enum Home
{
    /// <summary>In this process.</summary>
    Embedded,

    /// <summary>In this process, the member of three over SQLite logs that joined last, by state transfer.</summary>
    SqliteLogs,

    /// <summary>In this process, the member of three over their applications' HTTP ports that joined last, by state transfer.</summary>
    HttpPort,

    /// <summary>Behind <c>raftkv serve</c>.</summary>
    Server,

    /// <summary>Behind an etcd.</summary>
    Etcd,
}

/// <summary>The tests that mostly wait for timeouts. They have stores of their own, so that they can run beside the others.</summary>
[CollectionDefinition(nameof(WaitingTests))]
public sealed class WaitingTests : ICollectionFixture<Homes>;

/// <summary>One store of each kind, for the tests of a collection. Each test has keys of its own.</summary>
public sealed class Homes : IAsyncDisposable
{
    /// <summary>For a lease that a test leaves behind. If it expired, its deletions would add a revision in the middle of another test.</summary>
    public static readonly TimeSpan LeaseTime = TimeSpan.FromDays(1);

    private static readonly string[] Flags = ["--experimental-watch-progress-notify-interval=100ms"];

    private readonly TemporaryFolder _directory = new();
    private readonly Dictionary<Home, IKeyValueStore> _stores = [];
    private readonly Dictionary<Home, Uri> _addresses = [];
    private readonly List<IAsyncDisposable> _open = [];

    public static TheoryDataRow<Home> EtcdRow => new(Home.Etcd) { Traits = { ["Category"] = ["External"] } };

    public static TheoryData<Home> All { get; } =
        [Home.Embedded, LongAttribute.Row(Home.SqliteLogs), LongAttribute.Row(Home.HttpPort), Home.Server, EtcdRow];

    public static TheoryData<Home> Remote { get; } = [Home.Server, EtcdRow];

    /// <summary>The store of a kind; leaves the test out where there is no etcd.</summary>
    public async Task<IKeyValueStore> OpenAsync(Home home)
    {
        if (_stores.TryGetValue(home, out IKeyValueStore? known))
            return known;
        if (home == Home.SqliteLogs)
        {
            SqliteCluster cluster = await SqliteCluster.GrowAsync();
            _open.Add(cluster);
            return _stores[home] = cluster[3];
        }
        if (home == Home.HttpPort)
        {
            HttpCluster cluster = new();
            _open.Add(cluster);
            await cluster.GrowAsync();
            return _stores[home] = cluster[3];
        }
        if (home == Home.Embedded)
        {
            KeyValueStore store = await KeyValueStore.OpenAsync(new() { DataDirectory = _directory.Path, RequestTimeout = Until.WaitLimit });
            _open.Add(store);
            return _stores[home] = store;
        }
        TestServer server = home == Home.Etcd ? await RealEtcd.StartAsync(Flags) : await TestServer.StartAsync(Flags);
        RaftKvClient client = TestClient.Connect(server.Url);
        _open.AddRange([server, client]);
        _addresses[home] = new Uri(server.Url);
        return _stores[home] = client;
    }

    /// <summary>Where the server of a kind listens.</summary>
    public async Task<Uri> AddressAsync(Home home)
    {
        await OpenAsync(home);
        return _addresses[home];
    }

    public async ValueTask DisposeAsync()
    {
        foreach (IAsyncDisposable one in Enumerable.Reverse(_open))
            await one.DisposeAsync();
        _directory.Dispose();
    }
}
