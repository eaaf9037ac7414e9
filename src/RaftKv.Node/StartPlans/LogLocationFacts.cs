namespace RaftKv.Node.Start;

/// <summary>Where a log is kept.</summary>
internal enum LogPlace
{
    DataDirectory,
    OtherFolder,
    CustomStore,
}

/// <summary>Whose log a place holds, according to its file <c>owner</c> or the identity of the log in a custom store.</summary>
internal enum LogOwner
{
    /// <summary>The place has not been opened yet.</summary>
    Unknown,
    Nobody,
    ThisMember,

    /// <summary>This member was interrupted while it moved its log there.</summary>
    UnfinishedMove,
    OtherMember,
}

/// <summary>Whether a member's log is where its settings say.</summary>
/// <param name="Recorded">The place that the identity records. Without an identity, it is the data directory.</param>
/// <param name="Configured">The place that the settings name.</param>
/// <param name="Owner">The owner of the configured place.</param>
/// <param name="HasLog">Whether the configured place holds a log.</param>
/// <param name="IsSplit">Whether the configured place holds only some of the log's files, and another folder has the others.</param>
internal sealed record LogLocationFacts(
    LogPlace Recorded, LogPlace Configured, LogOwner Owner = LogOwner.Unknown, bool HasLog = false, bool IsSplit = false);
