namespace RaftKv.Coordination;

/// <summary>Distinguishes transient failures, which background work retries, from permanent ones.</summary>
internal static class TransientFailureClassifier
{
    /// <summary>
    /// Whether a retry may succeed. For a client, <see cref="RaftKvError.Stopped"/> is transient, because it also occurs while its servers restart.
    /// </summary>
    public static bool IsTransient(IKeyValueStore store, Exception failure) => failure is CompactedException
        || (failure is RaftKvException { Error: var error }
            && (TransientErrors.Contains(error) || (error == RaftKvError.Stopped && !StoreEnvironment.IsEmbedded(store))));

    /// <summary>Whether a transient failure concerns the whole store. A compacted revision or an expired lease concerns only its caller.</summary>
    public static bool IsOutage(IKeyValueStore store, Exception failure) =>
        failure is RaftKvException { Error: not RaftKvError.LeaseNotFound } && IsTransient(store, failure);
}
