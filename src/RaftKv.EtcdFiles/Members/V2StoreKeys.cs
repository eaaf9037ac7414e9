using RaftKv.EtcdFiles.Log;

namespace RaftKv.EtcdFiles.Members;

/// <summary>
/// Tracks the clients' keys in etcd's v2 store, which RaftKv does not support. If the log does not show whether a request succeeded, the key is
/// assumed to exist, so that no key is lost unnoticed. An unconditional delete resolves the doubt.
/// </summary>
internal sealed class V2StoreKeys
{
    /// <summary>The path prefix of the clients' keys.</summary>
    public const string Root = "/1/";

    // Maps each key to its expiry time, or to 0 if it never expires.
    private readonly SortedDictionary<string, long> _keys = new(StringComparer.Ordinal);

    /// <summary>The first key, as clients name it, or null if there are no keys.</summary>
    public string? First => _keys.Count == 0 ? null : _keys.Keys.First()[(Root.Length - 1)..];

    /// <summary>Adds a key.</summary>
    /// <param name="path">The key's path, including the root.</param>
    /// <param name="ends">When the key expires, in nanoseconds since 1970, or 0 for never.</param>
    public void Add(string path, long ends) => _keys[path] = ends;

    /// <summary>Applies a v2 request from the log.</summary>
    public void Apply(OldStoreRequest request, ulong index)
    {
        string path = request.Path;
        if (request.Method == "SYNC")
            Remove((_, ends) => ends != 0 && ends <= request.Time);
        else if (request.Method == "POST" && !request.IsDirectory && $"{path}/".StartsWith(Root, StringComparison.Ordinal))
            Add($"{path}/{index}", request.Ends);       // etcd generates the real key name.
        else if (!path.StartsWith(Root, StringComparison.Ordinal))
            return;
        else if (request.Method == "PUT" && !request.IsDirectory)
            Put(request);
        else if (request.Method == "DELETE" && !request.RequiresKey)
            Remove((key, _) => key == path || (request.IsRecursive && key.StartsWith($"{path}/", StringComparison.Ordinal)));
    }

    private void Put(OldStoreRequest request)
    {
        bool isThere = _keys.TryGetValue(request.Path, out long ends);
        if (!request.RequiresKey)
            Add(request.Path, request.Ends);
        else if (isThere)
            Add(request.Path, ends == 0 || request.Ends == 0 ? 0 : Math.Max(ends, request.Ends));
    }

    private void Remove(Func<string, long, bool> isGone)
    {
        string[] gone = [.. _keys.Where(key => isGone(key.Key, key.Value)).Select(key => key.Key)];
        foreach (string key in gone)
            _keys.Remove(key);
    }
}
