using RaftKv.EtcdFiles;

namespace RaftKv.Cli.Directories;

/// <summary>The paths in a server's data directory (docs/format.md).</summary>
/// <remarks>
/// Runbooks for etcd treat the <c>member</c> folder as a member's whole state, so the store and its identity file are inside it. An older layout kept
/// both next to <c>member</c>. A server moves them at startup, and leaves links for older servers.
/// </remarks>
internal static class DataLayout
{
    public const string StoreName = "raftkv";

    public const string IdentityName = "raftkv-member.json";

    /// <summary>The target of the link at the store's old location.</summary>
    public static readonly string StoreLink = Path.Combine(EtcdDirectory.MemberFolder, StoreName);

    /// <summary>The folder that holds the member's whole state.</summary>
    public static string Member(string dataDirectory) => Path.Combine(dataDirectory, EtcdDirectory.MemberFolder);

    /// <summary>The store's directory, which may not exist yet.</summary>
    public static string Store(string dataDirectory) => OuterStore(dataDirectory) ?? InnerStore(dataDirectory);

    /// <summary>The store's directory inside <c>member</c>.</summary>
    public static string InnerStore(string dataDirectory) => Path.Combine(dataDirectory, StoreLink);

    /// <summary>The store's directory if it is next to <c>member</c>, otherwise null.</summary>
    public static string? OuterStore(string dataDirectory) =>
        new DirectoryInfo(Path.Combine(dataDirectory, StoreName)) is { Exists: true } store && store.LinkTarget != StoreLink
            ? Path.Combine(dataDirectory, StoreName)
            : null;

    /// <summary>The identity file, which may not exist yet.</summary>
    public static string Identity(string dataDirectory) => OuterIdentity(dataDirectory) ?? Path.Combine(Store(dataDirectory), IdentityName);

    /// <summary>The identity file if it is next to <c>member</c>, otherwise null.</summary>
    public static string? OuterIdentity(string dataDirectory) =>
        new FileInfo(Path.Combine(dataDirectory, IdentityName)) is { Exists: true, LinkTarget: null }
            ? Path.Combine(dataDirectory, IdentityName)
            : null;

    /// <summary>The path of etcd's database file.</summary>
    public static string EtcdDatabase(string dataDirectory) => Path.Combine(Member(dataDirectory), "snap", "db");

    /// <summary>Whether the directory holds a member's identity, or etcd files to take over.</summary>
    public static bool ContainsMember(string dataDirectory) => File.Exists(Identity(dataDirectory)) || EtcdDirectory.Exists(dataDirectory);

    /// <summary>Whether a directory is itself a store, as an application's data directory is.</summary>
    public static bool IsStore(string directory) => File.Exists(Path.Combine(directory, "identity"));
}
