using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Start;

/// <summary>
/// Decides how far a member may rely on a list of members that could be outdated. It reads and writes nothing. See docs/internals/members.md, "Old
/// lists of members".
/// </summary>
internal static class MemberListRules
{
    /// <summary>Whether a peer could prove a list outdated. Only a common identity shows that the peer's list is of the same cluster.</summary>
    public static bool CanBeRefuted(Configuration list, bool hasNetwork) => list.Identity != 0 && hasNetwork;

    /// <summary>Whether the list of a damaged log has too few voters for a repair, and a peer may know more.</summary>
    public static bool MayLackVoters(Configuration list, bool hasNetwork, bool othersHaveQuorum) =>
        CanBeRefuted(list, hasNetwork) && list.Members().Length > 1 && !othersHaveQuorum;

    /// <summary>Returns the entry since which this disk has been the only voter in an intact log, or null if it is not.</summary>
    /// <remarks>A list that records another disk is an old one, which this member has received while catching up.</remarks>
    public static LogIndex? FindSoleVoterSince(MemberIncarnation self, RaftRestore restored)
    {
        ConfigurationEntry[] lists = [new(restored.Base.Index, restored.Configuration), .. restored.Configurations];
        LogIndex? since = null;
        for (int i = lists.Length - 1; i >= 0 && IsSoleVoter(lists[i].Configuration); i--)
            since = lists[i].Index;
        return since;

        bool IsSoleVoter(Configuration list) =>
            list.Members().All(member => list.IsVoter(member) == (member == self.Node)) && IsRecorded(self, list);
    }

    /// <summary>Whether the member can elect itself without another vote, also on a first list that records no disk for it.</summary>
    public static bool LeadsAlone(MemberIncarnation self, RaftRestore restored, bool hasReceivedFirstList) =>
        FindSoleVoterSince(self, restored) is not null || FindOwnFirstList(self.Node, restored, hasReceivedFirstList) is { Voters: [_] };

    /// <summary>Returns the list with which this directory was bootstrapped, seeded or forced, while that is still in effect.</summary>
    /// <remarks>A log that begins without a list has received all of its lists, except the one of a forced cluster.</remarks>
    public static Configuration? FindOwnFirstList(NodeId self, RaftRestore restored, bool hasReceivedFirstList)
    {
        Configuration list = restored.ConfigurationAt(restored.HardState.Commit);
        bool wasReceived = (restored.Configuration.Voters.IsEmpty && list.Voters.Length > 1) || hasReceivedFirstList;
        return IsUnrecordedVoter(self, list) && !wasReceived ? list : null;
    }

    /// <summary>Whether a member may campaign on a list that records no disk for it.</summary>
    /// <remarks>The other initial members may change the list before they have recorded this member's disk, but cannot leave it alone.</remarks>
    public static bool MayCampaignUnrecorded(Configuration? ownFirstList, Configuration list) =>
        ownFirstList is not null && (ownFirstList.Voters.Length == 1 || list.Voters.Length > 1);

    /// <summary>Whether a file must record that a list was received, because the log will not show it.</summary>
    public static bool NeedsReceiptMarker(NodeId self, Configuration? ownFirstList, Configuration list, bool isLogEmpty) =>
        IsUnrecordedVoter(self, list) && !MayCampaignUnrecorded(ownFirstList, list) && (list.Voters.Length == 1 || isLogEmpty);

    /// <summary>Returns the lists that must be compared with the sender's cluster identity before a received list is stored.</summary>
    /// <remarks>
    /// Most logs begin in a format without identities. Such a list matters only if the next one seems to remove this member. With Peers, a member
    /// that is removed while it has only such a list also needs the identity to be added again.
    /// </remarks>
    public static IEnumerable<Configuration> FindListsToCompare(NodeId self, Configuration previous, Configuration received, bool usesDiscovery)
    {
        if (received.Format.Library >= ConfigurationCodec.IdentityFormat || usesDiscovery)
            yield return received;
        if (previous.IsMember(self) && !received.IsMember(self))
            yield return previous;
    }

    /// <summary>Whether a member dials the members of a list. A restarted joiner lets the leader introduce itself, as it did when empty.</summary>
    public static bool MayDial(NodeId leader, bool startedAsJoiner, bool isInherited) => leader != NodeId.None || !startedAsJoiner || !isInherited;

    /// <summary>Whether the address at which the leader is known outranks the one in a list.</summary>
    /// <remarks>
    /// A list from before this member's admission may have the leader at an address that it has left, as a survivor often has. The member's responses
    /// would go there, and it would never receive the entry with the new address.
    /// </remarks>
    public static bool KeepsLeaderAddress(MemberIncarnation self, Configuration list, NodeId leader) =>
        leader != self.Node && !IsRecorded(self, list);

    /// <summary>Whether a member states a committed list in its handshakes.</summary>
    /// <remarks>
    /// A member that has replaced its log may know only the members in its settings, or a snapshot from before the cluster had an identity. If it
    /// stated those with its new incarnation, the others would reject it as having an unknown history, and could never readmit it.
    /// </remarks>
    public static bool MayState(MemberIncarnation self, long hostIncarnation, Configuration list, long identity) =>
        identity != 0 || self.Incarnation == (list.IncarnationOf(self.Node) is not 0 and var recorded ? recorded : hostIncarnation);

    private static bool IsRecorded(MemberIncarnation self, Configuration list) => list.IncarnationOf(self.Node) == self.Incarnation;

    private static bool IsUnrecordedVoter(NodeId self, Configuration list) => list.IsVoter(self) && list.IncarnationOf(self) == 0;
}
