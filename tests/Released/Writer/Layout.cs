using System.Net;
using RaftKv.Raft;
using RaftKv.Samples.SqliteLog;

namespace RaftKv.Released;

/// <summary>What the writer and the tests must agree on: names, numbers and addresses that stand in the files.</summary>
internal static class Layout
{
    public const string ClusterId = "released";

    /// <summary>How many items were completed after the store full had reached its quota.</summary>
    public const int CompletedWhileFull = 5;

    public static readonly NodeId[] Members = [new(1), new(2), new(3)];

    public static readonly GroupId[] Groups = [new(1), new(2), new(3)];

    public static readonly string[] Objects = ["with-snapshot", "commands-only"];

    public static readonly TimeSpan RequestTimeout = TimeSpan.FromMinutes(1);

    // The clusters of all releases share their ports, so their tests wait for their elections one after another.
    private static readonly TimeSpan ClusterTickInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>Below the ephemeral ports, and above those of <c>FreePorts</c>.</summary>
    public static IPEndPoint Address(NodeId member) => new(IPAddress.Loopback, 23810 + (int)member.Value);

    public static KeyValueStoreOptions Alone(string directory, string clusterId = ClusterId, TimeProvider? time = null) => new()
    {
        DataDirectory = directory,
        ClusterId = clusterId,
        CheckpointBytes = 64 * 1024,
        RequestTimeout = RequestTimeout,
        TimeProvider = time ?? TimeProvider.System,
    };

    public static KeyValueStoreOptions WithQuota(string directory, TimeProvider? time = null) => new()
    {
        DataDirectory = directory,
        ClusterId = ClusterId,
        StoreBytesMax = 1 << 20,
        HistoryBytesMax = 0,
        LogSegmentBytes = 1 << 20,
        RequestTimeout = RequestTimeout,
        TimeProvider = time ?? TimeProvider.System,
    };

    /// <summary>A few thousand keys exceed this cache, so the store buffers their overwrites as a large store does.</summary>
    public static KeyValueStoreOptions WithSmallCache(string directory) => new()
    {
        DataDirectory = directory,
        ClusterId = ClusterId,
        CacheBytes = 1 << 20,
        CheckpointBytes = 64 * 1024,
        LogSegmentBytes = 64 * 1024,
        LogBytesKeptMax = 0,
        RequestTimeout = RequestTimeout,
    };

    public static KeyValueStoreOptions OnSqlite(string directory) => new()
    {
        DataDirectory = directory,
        ClusterId = ClusterId,
        CheckpointBytes = 64 * 1024,
        RequestTimeout = RequestTimeout,
        OpenLog = folder => new SqliteLogStore(folder),
    };

    /// <summary>The store backed-up below <paramref name="root"/>, which saves to the folder backups beside it.</summary>
    public static KeyValueStoreOptions BackedUp(string root) => new()
    {
        DataDirectory = Path.Combine(root, "backed-up"),
        ClusterId = ClusterId,
        Backup = Backups(Path.Combine(root, "backups")),
        RequestTimeout = RequestTimeout,
    };

    /// <summary>The store packed below <paramref name="root"/>, which saves to the folder encrypted beside it.</summary>
    public static KeyValueStoreOptions Packed(string root) => new()
    {
        DataDirectory = Path.Combine(root, "packed"),
        ClusterId = ClusterId,
        Backup = Backups(Path.Combine(root, "encrypted")),
        BackupEncryptionKey = Billing.BackupKey,
        RequestTimeout = RequestTimeout,
    };

    /// <summary>One of three replicas that find each other through <c>Peers</c>.</summary>
    public static KeyValueStoreOptions Replica(string directory, NodeId replica) => new()
    {
        DataDirectory = Path.Combine(directory, $"replica{replica.Value}"),
        ClusterId = ClusterId,
        Peers = string.Join(',', Members.Select(Address)),
        Listen = Address(replica),
        SharedSecret = "the secret of the released cluster",
        TickInterval = ClusterTickInterval,
        RequestTimeout = RequestTimeout,
    };

    /// <summary>Members 1 and 2 found the cluster; 3 joins it.</summary>
    public static KeyValueStoreOptions Member(string directory, NodeId member) => new()
    {
        DataDirectory = Path.Combine(directory, $"member{member.Value}"),
        ClusterId = ClusterId,
        NodeId = member,
        Listen = Address(member),
        Members = member == Members[2] ? new Dictionary<NodeId, EndPoint>() : Members[..2].ToDictionary(one => one, one => (EndPoint)Address(one)),
        JoinThrough = member == Members[2] ? Address(Members[0]) : null,
        TickInterval = ClusterTickInterval,
        CheckpointBytes = 64 * 1024,
        RequestTimeout = RequestTimeout,
    };

    private static BackupOptions Backups(string folder) =>
        new() { Folder = folder, Interval = TimeSpan.FromSeconds(1), FullInterval = TimeSpan.FromDays(365) };
}
