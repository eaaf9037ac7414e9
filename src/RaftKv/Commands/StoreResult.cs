using RaftKv.Machine;
using RaftKv.Transactions;

namespace RaftKv.Commands;

/// <summary>The outcome of a command.</summary>
internal enum StoreCommandStatus : byte
{
    /// <summary>The command was applied, and its result is available.</summary>
    Applied = 1,

    /// <summary>The requested revision was compacted; nothing was changed.</summary>
    Compacted = 2,

    /// <summary>The requested revision does not exist yet; nothing was changed.</summary>
    FutureRevision = 3,

    /// <summary>The command is not valid in the active format; nothing was changed.</summary>
    Malformed = 4,

    /// <summary>The response would exceed <see cref="ResponseSizeCalculator.BytesMax"/>; nothing was changed.</summary>
    AnswerTooLarge = 5,

    /// <summary>The command was applied, but its response was too large to build or to keep. See <see cref="StoreResult.Effect"/>.</summary>
    AppliedWithoutResponse = 6,

    /// <summary>The lease does not exist; nothing was changed.</summary>
    LeaseNotFound = 7,

    /// <summary>A lease with this ID already exists; nothing was changed.</summary>
    LeaseTaken = 8,

    /// <summary>The put keeps the value or the lease of a key that does not exist; nothing was changed.</summary>
    KeyNotFound = 9,

    /// <summary>The lease times were measured by the leader of another term; nothing was changed.</summary>
    TermMismatch = 10,

    /// <summary>A record does not have the expected version; nothing was changed.</summary>
    RecordChanged = 11,

    /// <summary>The session was idle and has been evicted; nothing was changed.</summary>
    SessionEvicted = 12,

    /// <summary>The sender abandoned the write and has reused its session slot; nothing was changed.</summary>
    AbandonedBySender = 13,

    /// <summary>An alarm is active, and the command may put a key or grants a lease; nothing was changed.</summary>
    RejectedByAlarm = 14,
}

/// <summary>What an operation did to the keys.</summary>
internal enum WriteEffect : byte
{
    /// <summary>Not recorded.</summary>
    Unknown = 0,

    /// <summary>It created a revision.</summary>
    Changed = 1,

    /// <summary>It changed nothing, so running it again is safe.</summary>
    Unchanged = 2,
}

/// <summary>The state machine's result for one command. It is the same on every member.</summary>
internal readonly struct StoreResult
{
    public required StoreCommandStatus Status { get; init; }

    /// <summary>The store's revision after the command.</summary>
    public required long Revision { get; init; }

    /// <summary>The oldest revision that can still be read.</summary>
    public required long CompactedRevision { get; init; }

    /// <summary>For a rejected command, the revision or lease ID that was unavailable, or the kind of the active alarm.</summary>
    public long RejectionDetail { get; init; }

    /// <summary>A numeric result: the new version of the changed records.</summary>
    public long NumericResult { get; init; }

    /// <summary>
    /// With <see cref="StoreCommandStatus.AppliedWithoutResponse"/>, what the operation did. It is encoded as <see cref="NumericResult"/>.
    /// </summary>
    public WriteEffect Effect => (WriteEffect)NumericResult;

    /// <summary>
    /// Whether the response is too large for a session to keep (<see cref="Machine.SessionSlot.CachedResponseBytesMax"/>). It is not encoded.
    /// </summary>
    public bool IsTooLargeForSession { get; init; }

    /// <summary>The result of an applied operation. Null for a compaction and for a plain put.</summary>
    public OperationResult? Operation { get; init; }

    /// <summary>
    /// Whether the command was a put that returns only its revision. It is encoded as a <see cref="PutResult"/>, but saves every member from
    /// allocating one.
    /// </summary>
    public bool IsPlainPut { get; init; }
}
