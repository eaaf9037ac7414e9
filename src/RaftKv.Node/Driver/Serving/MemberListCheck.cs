namespace RaftKv.Node.Driver.Serving;

/// <summary>Whether a member may rely on the list of members in its log.</summary>
internal enum MemberListCheck : byte
{
    Trusted,

    /// <summary>The list may be outdated and the peers are being asked, or the proof of a split brain is being stored.</summary>
    Pending,

    /// <summary>A peer has proved that the list is outdated.</summary>
    Outdated,
}
