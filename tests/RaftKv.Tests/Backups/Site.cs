using System.Collections.Concurrent;
using System.Net;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Tests.Backups;

/// <summary>Stores that come and go around one folder with backups. Each new one has an empty directory.</summary>
internal sealed class Site : IAsyncDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly ConcurrentBag<KeyValueStore> _stores = [];
    private readonly List<ReservedPort> _ports = [];
    private int _directories;

    public string Folder => PathOf("backups");

    public LineLogger Log { get; } = new();

    public BackupOptions Backup => new() { Folder = Folder, Interval = TimeSpan.FromMilliseconds(40), Timeout = Until.WaitLimit };

    public RestoreOptions Newest => new() { Folder = Folder };

    /// <summary>Every key with all that the data model says of it.</summary>
    public static async Task<string[]> ContentAsync(KeyValueStore store, long revision = 0) =>
    [
        .. (await Patient.QueryAsync(() => store.RangeAsync(KeyRange.All, new RangeOptions { Revision = revision }))).Items
            .Select(pair => $"{pair.KeyText}={pair.LenientValueText} {pair.CreateRevision} {pair.ModRevision} {pair.Version} {pair.Lease}"),
    ];

    /// <summary>Waits until all that was written before is saved.</summary>
    public static async Task SavedAsync(KeyValueStore store)
    {
        DateTimeOffset now = TimeProvider.System.GetUtcNow();
        await Until.True(() => store.BackupStatus!.LastGood > now, "all is saved");
    }

    public static async Task<long> PutAsync(KeyValueStore store, string key, string value = "v") =>
        (await Patient.QueryAsync(() => store.PutAsync(key, value))).Revision;

    public static void CopyDirectory(string from, string to)
    {
        foreach (string file in Directory.GetFiles(from, "*", SearchOption.AllDirectories))
        {
            string copy = Path.Combine(to, Path.GetRelativePath(from, file));
            Directory.CreateDirectory(Path.GetDirectoryName(copy)!);
            File.Copy(file, copy);
        }
    }

    /// <summary>Opens a store that has saved its first backup and saves nothing more until it stops.</summary>
    public async Task<KeyValueStore> OpenSlowAsync()
    {
        KeyValueStore store = await OpenAsync(Backup with { Interval = TimeSpan.FromHours(1) }, directory: PathOf("slow"));
        await Until.True(() => store.BackupStatus!.LastGood is not null, "the first backup is saved");
        return store;
    }

    /// <summary>Has everything that such a store holds saved in one file, by the next process if not by this one.</summary>
    public async Task SaveAtNextStartAsync(KeyValueStore slow)
    {
        await slow.DisposeAsync();
        await SavedAsync(await OpenAsync(Backup, directory: PathOf("slow")));
    }

    public string PathOf(string name) => Path.Combine(_folder.Path, name);

    public string NewDirectory() => PathOf($"member-{Interlocked.Increment(ref _directories)}");

    /// <summary>Paths of backups, oldest first.</summary>
    public string[] Files(string pattern) =>
        [.. Directory.GetFiles(Folder, pattern).OrderBy(path => Path.GetFileName(path)[17..], StringComparer.Ordinal)];

    public Task<KeyValueStore> OpenAsync(BackupOptions? backup, RestoreOptions? restore = null, string? directory = null, long revisionsMax = 0) =>
        OpenAsync(new KeyValueStoreOptions
        {
            DataDirectory = directory ?? NewDirectory(),
            Backup = backup,
            Restore = restore,
            HistoryRevisionsMax = revisionsMax,
            RequestTimeout = OneMember.RequestTime,
            StopTimeout = OneMember.RequestTime,
            LogSegmentBytes = 64 * 1024,
            TickInterval = TimeSpan.FromMilliseconds(10),
            LoggerFactory = Log,
        });

    public async Task<KeyValueStore> OpenAsync(KeyValueStoreOptions options, CancellationToken cancellationToken = default)
    {
        KeyValueStore store = await KeyValueStore.OpenAsync(options, cancellationToken);
        _stores.Add(store);
        return store;
    }

    /// <summary>Restores as the tool does, and opens the result.</summary>
    public Task<KeyValueStore> RestoreAsync(RestoreOptions which, BackupOptions? backup = null)
    {
        string directory = NewDirectory();
        RestorePoint.Find(which).Restore(new KeyValueStoreOptions { DataDirectory = directory, LogSegmentBytes = 64 * 1024 });
        return OpenAsync(backup, directory: directory);
    }

    /// <summary>Gives the options of the members of one new cluster of three, by their places.</summary>
    public Func<int, BackupOptions?, RestoreOptions?, KeyValueStoreOptions> Cluster(
        bool byPeers = false, int requestBytes = 1 << 20, int tickMillis = 30, int stopSeconds = 1, string clusterId = "raftkv")
    {
        ReservedPort[] ports = [new(), new(), new()];
        _ports.AddRange(ports);
        string[] directories = [NewDirectory(), NewDirectory(), NewDirectory()];
        Dictionary<NodeId, EndPoint> members = ports.Index().ToDictionary(one => new NodeId(one.Index + 1), one => (EndPoint)one.Item.Address);
        return (location, backup, restore) => new KeyValueStoreOptions
        {
            DataDirectory = directories[location],
            ClusterId = clusterId,
            NodeId = new NodeId(byPeers ? 1 : location + 1),
            Members = byPeers ? [] : members,
            Peers = byPeers ? string.Join(',', members.Values.Select(MemberEndPoint.Format)) : null,
            ListenSocket = ports[location].Bind(),
            Backup = backup,
            Restore = restore,
            RequestBytesMax = requestBytes,
            RequestTimeout = OneMember.RequestTime,
            TickInterval = TimeSpan.FromMilliseconds(tickMillis),
            StopTimeout = TimeSpan.FromSeconds(stopSeconds),
            LogSegmentBytes = 64 * 1024,
            LoggerFactory = Log,
        };
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_stores.Select(store => store.DisposeAsync().AsTask()));
        TestContext.Current.TestOutputHelper?.WriteLine(string.Join('\n', Log.Lines.TakeLast(40)));
        _ports.ForEach(port => port.Dispose());
        _folder.Dispose();
    }
}
