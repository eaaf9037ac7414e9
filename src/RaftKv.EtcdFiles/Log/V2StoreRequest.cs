namespace RaftKv.EtcdFiles.Log;

/// <summary>A request to etcd's v2 store. Up to 3.5, etcd also uses these for member attributes and the cluster version.</summary>
/// <param name="Method">The operation, such as PUT.</param>
/// <param name="Path">The key's path.</param>
/// <param name="Value">The value to store.</param>
internal readonly record struct V2StoreRequest(string Method, string Path, string Value)
{
    /// <summary>Whether the path is a directory.</summary>
    public bool IsDirectory { get; init; }

    /// <summary>Whether the request is conditional on the key's existence, value or index.</summary>
    public bool IsConditional { get; init; }

    /// <summary>Whether the request also applies to everything below the path.</summary>
    public bool IsRecursive { get; init; }

    /// <summary>When the key expires, in nanoseconds since 1970, or 0 for never.</summary>
    public long ExpiresAtUnixNanos { get; init; }

    /// <summary>For SYNC, the time up to which keys expire, in nanoseconds since 1970.</summary>
    public long ExpiryCutoffUnixNanos { get; init; }
}
