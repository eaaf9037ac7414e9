namespace RaftKv;

/// <summary>
/// Marks a key prefix as confidential, so that this application's console, etcd API and feeds for browsers hide it from unauthorized users.
/// Register it as a service: <c>services.AddSingleton(new ConfidentialPrefix("tokens/"))</c>.
/// </summary>
/// <remarks>The distributed cache and the data protection keys are marked automatically. The application's own code can read all keys.</remarks>
public sealed class ConfidentialPrefix
{
    /// <summary>Marks all keys with a prefix as confidential.</summary>
    /// <param name="prefix">The key prefix, including what <see cref="PrefixExtensions.WithPrefix"/> adds. It must not be empty.</param>
    /// <param name="storeKey">The service key of the store. Default null, for the store that is registered without a key.</param>
    public ConfidentialPrefix(string prefix, string? storeKey = null)
    {
        ArgumentException.ThrowIfNullOrEmpty(prefix);
        (Prefix, StoreKey) = (prefix, storeKey);
    }

    /// <summary>The key prefix.</summary>
    public string Prefix { get; }

    /// <summary>The service key of the store, or null for the store that is registered without a key.</summary>
    public string? StoreKey { get; }
}
