namespace RaftKv.Raft;

/// <summary>The result of receiving a message. The message's contents are used only if the result is <see cref="Accepted"/>.</summary>
/// <remarks>
/// There are three exceptions. Once the address, form and term are validated, the core takes these facts even from a rejected message: its term (Raft
/// 5.1), its sender's disk identity and, if a leader sent it, that the leader is alive.
/// </remarks>
public enum ReceiveStatus : byte
{
    /// <summary>The message was processed.</summary>
    Accepted = 0,

    /// <summary>The message is from an earlier term or round. This is normal after delays and duplicates.</summary>
    Stale = 1,

    /// <summary>The message belongs to another group.</summary>
    WrongGroup = 2,

    /// <summary>The message is addressed to another member, or its sender is this member or is missing.</summary>
    WrongAddress = 3,

    /// <summary>The message is a response from a member that the leader does not replicate to.</summary>
    UnknownSender = 4,

    /// <summary>The message is inconsistent in itself, or contradicts this member's state.</summary>
    Malformed = 5,

    /// <summary>The message's term is ahead by more than <see cref="RaftOptions.TermLeapMax"/>.</summary>
    TermTooFar = 6,

    /// <summary>The message refers to entries past the end of the log.</summary>
    IndexPastEnd = 7,

    /// <summary>The vote request is ignored, because this member is in contact with a leader (thesis 4.2.3).</summary>
    LeaderInContact = 8,

    /// <summary>The message does not apply to this member's current role.</summary>
    NotForThisRole = 9,

    /// <summary>The core has stopped after an invariant violation.</summary>
    Faulted = 10,

    /// <summary>The sender lost its disk after it was admitted, so its votes and acknowledgements are ignored.</summary>
    Amnesiac = 11,

    /// <summary>The message contains entries, but the bytes that wait for the disk have reached <see cref="EntryLimits.UnwrittenBytes"/>.</summary>
    NoRoom = 12,
}
