using RaftKv.Coordination;

namespace RaftKv.Hosting.Running;

/// <summary>Distinguishes transient failures, which a hosted service retries, from permanent ones.</summary>
internal static class TransientFailureClassifier
{
    /// <summary>
    /// Whether a retry may succeed. For a client, <see cref="RaftKvError.Stopped"/> is transient, because it also occurs while its servers restart.
    /// </summary>
    public static bool IsTransient(IKeyValueStore store, Exception failure) => failure is CompactedException
        || (failure is RaftKvException { Error: var error }
            && (TransientErrors.Contains(error) || (error == RaftKvError.Stopped && !StoreEnvironment.IsEmbedded(store))));
}
