namespace RaftKv;

/// <summary>When something that failed may go better.</summary>
internal enum Retry : byte
{
    /// <summary>Never: it would fail again, everywhere.</summary>
    Never = 0,

    /// <summary>At another member.</summary>
    Elsewhere = 1,

    /// <summary>A little later, perhaps at another member.</summary>
    Later = 2,

    /// <summary>With another token.</summary>
    WithToken = 3,
}

/// <summary>What a failed attempt means.</summary>
/// <param name="Error">Why it failed.</param>
/// <param name="Retry">When it may go better.</param>
/// <param name="Outcome">Whether a write may have happened.</param>
internal readonly record struct Verdict(RaftKvError Error, Retry Retry, WriteOutcome Outcome)
{
    /// <summary>Whether the outcome comes from the session's record of the write, and so covers all earlier attempts too.</summary>
    public bool IsFinal { get; init; }

    /// <summary>Whether the write may have happened, given whether an earlier attempt may have.</summary>
    public bool LeavesDoubt(bool wasInDoubt) => (wasInDoubt && !IsFinal) || Outcome == WriteOutcome.Unknown;

    /// <summary>The outcome for the caller if this attempt is the last one.</summary>
    public WriteOutcome OutcomeFor(bool isInDoubt) =>
        Outcome == WriteOutcome.Applied ? WriteOutcome.Applied : isInDoubt ? WriteOutcome.Unknown : WriteOutcome.NotApplied;
}
