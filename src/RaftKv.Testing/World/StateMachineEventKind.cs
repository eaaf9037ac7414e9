namespace RaftKv.Testing.World;

/// <summary>An observation about a member's state.</summary>
internal enum StateMachineEventKind
{
    /// <summary>The state was opened at its last checkpoint, and later entries are applied again.</summary>
    Opened,

    /// <summary>The member has learned that its state differs from the majority's.</summary>
    Diverged,

    /// <summary>The member has found damage in its state.</summary>
    Damaged,

    /// <summary>The leader knows that states differ, but not which of them is right.</summary>
    Disputed,

    /// <summary>The state was replaced by another member's snapshot.</summary>
    Replaced,

    /// <summary>The log has recorded the replacement, and the member has discarded its digests of the old state.</summary>
    ReplacementCompleted,

    /// <summary>The member starts with a state that it does not trust.</summary>
    StartedDistrusted,
}
