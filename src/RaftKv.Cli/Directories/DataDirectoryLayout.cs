using RaftKv.EtcdFiles;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Cli.Directories;

/// <summary>The paths in a server's data directory (docs/format.md).</summary>
/// <remarks>
/// Runbooks for etcd treat the <c>member</c> folder as a member's whole state, so the store and its identity file are inside it. An older layout kept
/// both next to <c>member</c>. A server moves them at startup, and leaves links for older servers.
/// </remarks>
internal static class DataDirectoryLayout
{
    public const string StoreFolderName = "raftkv";

    public const string IdentityFileName = "raftkv-member.json";

    /// <summary>The target of the link at the store's old location.</summary>
    public static readonly string RelativeStorePath = Path.Combine(EtcdDirectory.MemberFolder, StoreFolderName);

    /// <summary>The folder that holds the member's whole state.</summary>
    public static string MemberFolderPath(string dataDirectory) => Path.Combine(dataDirectory, EtcdDirectory.MemberFolder);

    /// <summary>The store's directory, which may not exist yet.</summary>
    public static string StorePath(string dataDirectory) => FindLegacyStorePath(dataDirectory) ?? StandardStorePath(dataDirectory);

    /// <summary>The store's directory inside <c>member</c>.</summary>
    public static string StandardStorePath(string dataDirectory) => Path.Combine(dataDirectory, RelativeStorePath);

    /// <summary>The store's directory if it is next to <c>member</c>, otherwise null.</summary>
    public static string? FindLegacyStorePath(string dataDirectory) =>
        new DirectoryInfo(Path.Combine(dataDirectory, StoreFolderName)) is { Exists: true } store && store.LinkTarget != RelativeStorePath
            ? Path.Combine(dataDirectory, StoreFolderName)
            : null;

    /// <summary>The identity file, which may not exist yet.</summary>
    public static string IdentityPath(string dataDirectory) =>
        FindLegacyIdentityPath(dataDirectory) ?? Path.Combine(StorePath(dataDirectory), IdentityFileName);

    /// <summary>The identity file if it is next to <c>member</c>, otherwise null.</summary>
    public static string? FindLegacyIdentityPath(string dataDirectory) =>
        new FileInfo(Path.Combine(dataDirectory, IdentityFileName)) is { Exists: true, LinkTarget: null }
            ? Path.Combine(dataDirectory, IdentityFileName)
            : null;

    /// <summary>The path of etcd's database file.</summary>
    public static string EtcdDatabasePath(string dataDirectory) => Path.Combine(MemberFolderPath(dataDirectory), "snap", "db");

    /// <summary>Whether the directory holds a member's identity, or etcd files to take over.</summary>
    public static bool ContainsMemberData(string dataDirectory) =>
        PathProbe.FileExists(IdentityPath(dataDirectory)) || EtcdDirectory.Exists(dataDirectory);

    /// <summary>Whether a directory is itself a store, as an application's data directory is.</summary>
    public static bool IsStoreDirectory(string directory) => PathProbe.FileExists(Path.Combine(directory, "identity"));

    /// <summary>Whether a directory is a store, or was one before it lost its identity.</summary>
    public static bool HasStoreFiles(string directory) => IsStoreDirectory(directory)
        || (PathProbe.FileExists(Path.Combine(directory, DataDirectoryNames.StoreFolder, MvccStore.FileName))
            && !PathProbe.FileExists(Path.Combine(directory, DataDirectoryNames.IncompleteRestoreMarker)));
}
