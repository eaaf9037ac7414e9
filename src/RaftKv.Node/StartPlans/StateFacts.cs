namespace RaftKv.Node.Start;

/// <summary>How a state machine's state compares with its group's log.</summary>
internal enum StateCondition
{
    /// <summary>The log continues it. A complete log also continues an empty state.</summary>
    Fits,

    /// <summary>Its files cannot be opened.</summary>
    Damaged,

    /// <summary>The log records that it must be replaced.</summary>
    Distrusted,
    BehindLog,
    AheadOfLog,
}

/// <summary>Whether a group can use its state.</summary>
/// <param name="State">The state's condition.</param>
/// <param name="CanBeRebuilt">Whether the log is complete, or another member that is no witness can send its state.</param>
internal sealed record StateFacts(StateCondition State, bool CanBeRebuilt);
