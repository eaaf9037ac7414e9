namespace Orleans.Configuration;

/// <summary>The options that all of RaftKv's Orleans providers have.</summary>
public abstract class RaftKvProviderOptions
{
    private protected RaftKvProviderOptions()
    {
    }

    /// <summary>The service key of the store, as passed to <c>AddRaftKv</c>.</summary>
    /// <value>Default null, for the store or client that is registered without a key.</value>
    public string? StoreKey { get; set; }

    /// <summary>The prefix of the provider's keys. The service ID follows it.</summary>
    /// <value>Default <c>orleans/</c>. It must not be empty. If you change it, the provider no longer finds its existing data.</value>
    public string KeyPrefix { get; set; } = "orleans/";
}
