namespace RaftKv;

/// <summary>How a failed request may be retried.</summary>
internal enum RetryMode : byte
{
    /// <summary>Do not retry: the request would fail again on any member.</summary>
    Never = 0,

    /// <summary>Retry on another member.</summary>
    OnAnotherMember = 1,

    /// <summary>Retry after a delay, possibly on another member.</summary>
    Later = 2,

    /// <summary>Retry with a new authentication token.</summary>
    WithNewToken = 3,
}

/// <summary>The classification of a failed attempt.</summary>
/// <param name="Error">Why the attempt failed.</param>
/// <param name="RetryMode">How the request may be retried.</param>
/// <param name="Outcome">Whether a write may have been applied.</param>
internal readonly record struct RetryDecision(RaftKvError Error, RetryMode RetryMode, WriteOutcome Outcome)
{
    /// <summary>Whether the outcome comes from the session's record of the write, and so covers all earlier attempts too.</summary>
    public bool OutcomeCoversEarlierAttempts { get; init; }

    /// <summary>
    /// Whether the write's outcome is unknown after this attempt. <paramref name="wasOutcomeUnknown"/> is whether it was unknown before.
    /// </summary>
    public bool LeavesOutcomeUnknown(bool wasOutcomeUnknown) =>
        (wasOutcomeUnknown && !OutcomeCoversEarlierAttempts) || Outcome == WriteOutcome.Unknown;

    /// <summary>The outcome for the caller if this attempt is the last one.</summary>
    public WriteOutcome GetFinalOutcome(bool isOutcomeUnknown) =>
        Outcome == WriteOutcome.Applied ? WriteOutcome.Applied : isOutcomeUnknown ? WriteOutcome.Unknown : WriteOutcome.NotApplied;
}
