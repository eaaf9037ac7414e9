namespace RaftKv.Coordination;

/// <summary>Decides which of the store's failures one background task logs: each reason once, and no missing cluster in the first minute.</summary>
internal sealed class StoreFailureLogFilter(IKeyValueStore store)
{
    // The messages of transient failures vary during one outage, so they all count as this reason.
    private const string TransientReason = "";

    private readonly StartupGracePeriod _startupGrace = new(StoreContext.Of(store).Clock);
    private string? _lastLoggedReason;

    /// <param name="failure">The failure.</param>
    /// <param name="sharedProbe">If given, an outage is logged once for all the tasks that share this probe.</param>
    public bool ShouldLog(Exception failure, StoreProbe? sharedProbe = null)
    {
        if (_startupGrace.Excuses(failure))
            return false;
        if (sharedProbe is not null && TransientFailureClassifier.IsOutage(failure))
            return sharedProbe.RecordFailure();
        string reason = TransientFailureClassifier.IsTransient(failure) ? TransientReason : failure.Message;
        return Interlocked.Exchange(ref _lastLoggedReason, reason) != reason;
    }

    /// <summary>Records that the task works again, so that its next failure is logged.</summary>
    public void Reset() => Volatile.Write(ref _lastLoggedReason, null);
}
