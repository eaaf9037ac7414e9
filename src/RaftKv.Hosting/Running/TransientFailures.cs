using RaftKv.Coordination;

namespace RaftKv.Hosting.Running;

/// <summary>Distinguishes transient failures, which a hosted service retries, from permanent ones.</summary>
internal static class TransientFailures
{
    /// <summary>
    /// Whether a retry may succeed. For a client, <see cref="RaftKvError.Stopped"/> is transient, because it also occurs while its servers restart.
    /// </summary>
    public static bool IsPassing(IKeyValueStore store, Exception failed) => failed is CompactedException
        || (failed is RaftKvException { Error: var error }
            && (TransientErrors.Contains(error) || (error == RaftKvError.Stopped && !StoreEnvironment.IsEmbedded(store))));
}
