using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>An item's completion that may travel with its consumer's next claim.</summary>
/// <param name="store">The store.</param>
/// <param name="itemId">The item.</param>
/// <param name="transaction">The deletions, with the conditions that the claim is intact.</param>
/// <param name="gatesClaim">Whether the consumer may get its next item only if this completion succeeds.</param>
internal sealed class OfferedCompletion(IKeyValueStore store, string itemId, Transaction transaction, bool gatesClaim)
{
    /// <summary>How long a completion waits for a claim to leave.</summary>
    public static readonly TimeSpan WaitMax = TimeSpan.FromMilliseconds(2);

    private readonly TaskCompletionSource<MergeOutcome> _outcome = new();

    public string ItemId => itemId;

    public Transaction Transaction => transaction;

    public bool GatesClaim { get; } = gatesClaim;

    /// <summary>The first outcome that was set. The task fails if an outage has left the outcome unknown.</summary>
    public Task<MergeOutcome> Outcome => _outcome.Task;

    /// <summary>Whether the consumer must stop waiting if the offer ends now.</summary>
    public bool BlocksLaterClaims { get; private set; } = gatesClaim;

    public void SetOutcome(MergeOutcome outcome)
    {
        if (outcome == MergeOutcome.Completed)
            BlocksLaterClaims = false;
        if (!Outcome.IsCompleted)
            InlineCompletionRunner.RunAsLibraryThread(store, (Source: _outcome, outcome), static end => end.Source.TrySetResult(end.outcome));
    }

    /// <summary>Derives the outcome from the failure of the shared transaction, which any of its parts may have caused.</summary>
    public void SetFailure(Exception failure)
    {
        if (failure is InvalidRequestException or RaftKvException { Outcome: WriteOutcome.NotApplied })
            SetOutcome(MergeOutcome.NotCompleted);
        else if (TransientFailureClassifier.IsOutage(failure))
            InlineCompletionRunner.RunAsLibraryThread(store, () => _outcome.TrySetException(failure));
        else
            SetOutcome(MergeOutcome.ResponseLost);
    }
}
