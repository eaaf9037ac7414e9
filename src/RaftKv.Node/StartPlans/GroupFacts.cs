namespace RaftKv.Node.Start;

/// <summary>How the settings name a group's members.</summary>
internal enum MemberSetting
{
    /// <summary><c>Members</c> lists only this member, or is empty.</summary>
    Alone,
    Listed,

    /// <summary><c>JoinsExisting</c>, <c>JoinThrough</c> or <c>JoinGroupAsync</c>.</summary>
    Joins,

    /// <summary><c>Peers</c> or <c>PeerSource</c>.</summary>
    Discovers,
}

/// <summary>Whether a member that has a cluster's data has dialed this one.</summary>
internal enum Heard
{
    NotListened,
    Nobody,
    Cluster,
}

/// <summary>How many of the configured members a group's log does not know.</summary>
internal enum UnknownShare
{
    None,
    Few,
    HalfOrMore,
}

/// <summary>What the log and the settings say about one group's members.</summary>
/// <param name="Setting">How the settings name the members.</param>
/// <param name="IsInLog">Whether the log has anything of the group.</param>
/// <param name="ReplacesLostLog">Whether the log replaces one that may have held the group.</param>
/// <param name="WasAlwaysAlone">Whether the group has never had another member. False with automatic membership and <c>JoinGroupAsync</c>.</param>
/// <param name="Unknown">None once the members have changed, because the settings may then list the initial members or any later ones.</param>
/// <param name="CanBeDialed">Whether the member runs only this group, at an address that others may know.</param>
/// <param name="IsSecondCluster">Whether the member runs only this group, and has the file <c>second-cluster</c>.</param>
/// <param name="Heard">The result of listening.</param>
internal sealed record GroupFacts(
    MemberSetting Setting, bool IsInLog, bool ReplacesLostLog, bool WasAlwaysAlone, UnknownShare Unknown, bool CanBeDialed = false,
    bool IsSecondCluster = false, Heard Heard = Heard.NotListened);
