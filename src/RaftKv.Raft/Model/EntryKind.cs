namespace RaftKv.Raft;

/// <summary>The kind of a log entry. The values are part of the wire and disk formats.</summary>
public enum EntryKind : byte
{
    /// <summary>A proposal of the user's state machine.</summary>
    Command = 0,

    /// <summary>
    /// The empty entry that a leader appends at the start of its term, so that it can commit entries of earlier terms (Raft 5.4.2, 8).
    /// </summary>
    Noop = 1,

    /// <summary>A membership configuration, encoded by <see cref="Membership.ConfigurationCodec"/>.</summary>
    Configuration = 2,
}
