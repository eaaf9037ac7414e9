using RaftKv.Machine;
using RaftKv.Transactions;

namespace RaftKv.Commands;

/// <summary>What became of a command.</summary>
internal enum StoreStatus : byte
{
    /// <summary>It ran; the result of its operation is at hand.</summary>
    Applied = 1,

    /// <summary>It names a revision whose history is gone; nothing was changed.</summary>
    Compacted = 2,

    /// <summary>It names a revision that does not exist yet; nothing was changed.</summary>
    FutureRevision = 3,

    /// <summary>Its bytes are no command of this version; nothing was changed.</summary>
    Malformed = 4,

    /// <summary>Its answer would be larger than <see cref="AnswerSize.BytesMax"/>; nothing was changed.</summary>
    AnswerTooLarge = 5,

    /// <summary>It ran, but its response was too large to build or to keep. <see cref="StoreResult.Effect"/> has what is known.</summary>
    AppliedUnanswered = 6,

    /// <summary>It names a lease that there is not, or no more; nothing was changed.</summary>
    LeaseNotFound = 7,

    /// <summary>There is a lease of the id that it grants; nothing was changed.</summary>
    LeaseTaken = 8,

    /// <summary>It keeps the value or the lease of a key that there is not; nothing was changed.</summary>
    KeyNotFound = 9,

    /// <summary>A leader of another term read it off its clock; nothing was changed.</summary>
    OtherTerm = 10,

    /// <summary>A record that it changes has another version than it names; nothing was changed.</summary>
    RecordChanged = 11,

    /// <summary>It is of a session that has not written for long and was forgotten; nothing was changed.</summary>
    SessionForgotten = 12,

    /// <summary>Whoever sent it has given it up and gone on; nothing was changed.</summary>
    GivenUp = 13,

    /// <summary>An alarm is on, and the command might put or grants a lease; nothing was changed.</summary>
    Alarmed = 14,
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

/// <summary>The answer of the state machine to one command, the same on every member.</summary>
internal readonly struct StoreResult
{
    public required StoreStatus Status { get; init; }

    /// <summary>The store's revision after the command.</summary>
    public required long Revision { get; init; }

    /// <summary>The oldest revision that can still be read.</summary>
    public required long CompactedRevision { get; init; }

    /// <summary>What the command asked for, when its status says that it cannot be had: a revision or a lease; or which alarm is on.</summary>
    public long RequestedRevision { get; init; }

    /// <summary>A number that the command was answered with: the version that records have now.</summary>
    public long Number { get; init; }

    /// <summary>With <see cref="StoreStatus.AppliedUnanswered"/>, what the operation did. It is encoded as <see cref="Number"/>.</summary>
    public WriteEffect Effect => (WriteEffect)Number;

    /// <summary>Whether the answer is more than a session keeps (<see cref="Machine.SessionSlot.AnswerBytesMax"/>). Not told to anybody.</summary>
    public bool IsLarge { get; init; }

    /// <summary>What the operation of an applied command did; null for a compaction, and for a plain put.</summary>
    public OperationResult? Operation { get; init; }

    /// <summary>
    /// Whether the command was a put of which nothing but the revision is told: as with a <see cref="PutResult"/> that says no more, which it is for
    /// whoever reads the answer, but without an object for each on every member.
    /// </summary>
    public bool IsPlainPut { get; init; }
}
