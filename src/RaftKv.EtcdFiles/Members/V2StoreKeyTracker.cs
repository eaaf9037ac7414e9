using RaftKv.EtcdFiles.Log;

namespace RaftKv.EtcdFiles.Members;

/// <summary>
/// Tracks the clients' keys in etcd's v2 store, which RaftKv does not support. If the log does not show whether a request succeeded, the key is
/// assumed to exist, so that no key is lost unnoticed. An unconditional delete resolves the doubt.
/// </summary>
internal sealed class V2StoreKeyTracker
{
    /// <summary>The path prefix of the clients' keys.</summary>
    public const string RootPrefix = "/1/";

    // Maps each key to its expiry time, or to 0 if it never expires.
    private readonly SortedDictionary<string, long> _expiryByKey = new(StringComparer.Ordinal);

    /// <summary>The first key, as clients name it, or null if there are no keys.</summary>
    public string? FirstKey => _expiryByKey.Count == 0 ? null : _expiryByKey.Keys.First()[(RootPrefix.Length - 1)..];

    /// <summary>Adds a key.</summary>
    /// <param name="path">The key's path, including the root.</param>
    /// <param name="expiresAt">When the key expires, in nanoseconds since 1970, or 0 for never.</param>
    public void Add(string path, long expiresAt) => _expiryByKey[path] = expiresAt;

    /// <summary>Applies a v2 request from the log.</summary>
    public void Apply(V2StoreRequest request, ulong index)
    {
        string path = request.Path;
        if (request.Method == "SYNC")
            RemoveWhere((_, expiresAt) => expiresAt != 0 && expiresAt <= request.ExpiryCutoffUnixNanos);
        else if (request.Method == "POST" && !request.IsDirectory && $"{path}/".StartsWith(RootPrefix, StringComparison.Ordinal))
            Add($"{path}/{index}", request.ExpiresAtUnixNanos);       // etcd generates the real key name.
        else if (!path.StartsWith(RootPrefix, StringComparison.Ordinal))
            return;
        else if (request.Method == "PUT" && !request.IsDirectory)
            Put(request);
        else if (request.Method == "DELETE" && !request.IsConditional)
            RemoveWhere((key, _) => key == path || (request.IsRecursive && key.StartsWith($"{path}/", StringComparison.Ordinal)));
    }

    private void Put(V2StoreRequest request)
    {
        bool exists = _expiryByKey.TryGetValue(request.Path, out long expiresAt);
        if (!request.IsConditional)
            Add(request.Path, request.ExpiresAtUnixNanos);
        else if (exists)
            Add(request.Path, expiresAt == 0 || request.ExpiresAtUnixNanos == 0 ? 0 : Math.Max(expiresAt, request.ExpiresAtUnixNanos));
    }

    private void RemoveWhere(Func<string, long, bool> shouldRemove)
    {
        string[] removedKeys = [.. _expiryByKey.Where(key => shouldRemove(key.Key, key.Value)).Select(key => key.Key)];
        foreach (string key in removedKeys)
            _expiryByKey.Remove(key);
    }
}
