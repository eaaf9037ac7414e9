namespace RaftKv;

/// <summary>What is known about a write that did not return a result.</summary>
public enum WriteOutcome : byte
{
    /// <summary>The write was not applied and never will be. It is safe to retry.</summary>
    NotApplied = 0,

    /// <summary>
    /// The write may have been applied, or may still be: the deadline passed or the node stopped after it could have reached the log. Retry only a
    /// write that is idempotent or guarded by a comparison.
    /// </summary>
    Unknown = 1,

    /// <summary>The write was applied, but its result is not available. Do not retry.</summary>
    /// <remarks>For a transaction, the branch that ran has written. If both branches write, read the keys to learn which one ran.</remarks>
    Applied = 2,
}
