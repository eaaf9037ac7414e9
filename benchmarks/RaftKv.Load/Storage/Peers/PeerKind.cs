using System.Runtime.InteropServices;

namespace RaftKv.Load.Storage.Peers;

/// <summary>A store that can be measured: its name and how to open it in a directory.</summary>
/// <param name="Id">How it is called on the command line.</param>
/// <param name="Name">How it is called in tables.</param>
/// <param name="Open">
/// Opens it in a directory, for one thread and with a cache of the given bytes. Null gives a cache that holds all the data, and allows more threads.
/// </param>
internal sealed record PeerKind(string Id, string Name, Func<string, long?, IPeer> Open)
{
    public const string Tree = "RaftKv tree";
    public const string Mvcc = "RaftKv MVCC";
    public const string LmdbName = "LMDB";
    public const string SqliteName = "SQLite";

    private const long ForeignCacheBytes = 1L << 30;

    private static readonly (PeerKind Kind, string Library, string Package)[] Foreign =
    [
        (new PeerKind("lmdb", LmdbName, (directory, _) => new LmdbPeer(directory)), Lmdb.Library, "liblmdb0"),
        (new PeerKind("sqlite", SqliteName, (directory, cache) => new SqlitePeer(directory, cache ?? ForeignCacheBytes, isExclusive: cache > 0)),
            Sqlite.Library, "libsqlite3-0"),
        (new PeerKind("rocksdb", "RocksDB", (directory, cache) => new RocksPeer(directory, cache ?? ForeignCacheBytes)),
            Rocks.Library, "librocksdb7.8"),
    ];

    /// <summary>This project's stores and every peer whose library is installed; says which are not.</summary>
    public static IReadOnlyList<PeerKind> Available(string[]? wanted)
    {
        List<PeerKind> kinds =
        [
            new("tree", Tree, (directory, _) => new TreePeer(directory)),
            new("mvcc", Mvcc, (directory, cache) => new LocalPeer(directory, cache ?? LoggedPeer.CacheBytes)),
        ];
        kinds.RemoveAll(kind => wanted?.Contains(kind.Id) == false);
        foreach ((PeerKind kind, string library, string package) in Foreign)
        {
            if (wanted?.Contains(kind.Id) == false)
                continue;
            if (NativeLibrary.TryLoad(library, out _))
                kinds.Add(kind);
            else
                Console.Error.WriteLine($"{kind.Name} is skipped: {library} is not installed (Debian: {package}).");
        }
        return kinds;
    }
}
