using RaftKv.Node.Start;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Tests.Start;

/// <summary>Source: docs/internals/members.md, "Old lists of members". The member is 1, and its disk is 7.</summary>
public sealed class MemberListRulesTests
{
    private const string FirstOfOne = "voters=(1)";
    private const string FirstOfThree = "voters=(1 2 3)";
    private const string Alone = "voters=(1) incarnations=(1:7) format=3.1 identity=9";
    private const string AloneWithLearner = "voters=(1) learners=(2) incarnations=(1:7) format=3.1 identity=9";
    private const string AloneOnEarlierDisk = "voters=(1) incarnations=(1:6) format=3.1 identity=9";
    private const string OfTwo = "voters=(1 2) incarnations=(1:7) format=3.1 identity=9";
    private const string Removed = "voters=(2 3)";
    private const string None = "";

    private static readonly MemberIncarnation Self = new(new NodeId(1), 7);

    [Theory]
    [InlineData(OfTwo, true, false, true)]
    [InlineData(AloneWithLearner, true, false, true)]
    [InlineData(OfTwo, true, true, false)]
    [InlineData(OfTwo, false, false, false)]
    [InlineData(Alone, true, false, false)]
    [InlineData("voters=(1 2)", true, false, false)]
    public void A_damaged_log_asks_only_if_its_list_prevents_a_repair_and_a_peer_could_refute_it(
        string list, bool hasNetwork, bool othersHaveQuorum, bool asks) =>
        Assert.Equal(asks, MemberListRules.MayLackVoters(Parse(list), hasNetwork, othersHaveQuorum));

    [Theory]
    [InlineData(0L, Alone)]
    [InlineData(0L, Alone, AloneWithLearner)]
    [InlineData(1L, FirstOfOne, Alone)]
    [InlineData(2L, Alone, OfTwo, Alone)]
    [InlineData(null, Alone, OfTwo)]
    [InlineData(null, AloneOnEarlierDisk)]
    [InlineData(null, None)]
    public void A_sole_voter_questions_its_lists_back_to_the_last_other_one(long? since, params string[] lists) =>
        Assert.Equal(since, MemberListRules.FindSoleVoterSince(Self, LogWith(lists))?.Value);

    [Theory]
    [InlineData(true, false, FirstOfThree)]
    [InlineData(true, false, None, FirstOfOne)]
    [InlineData(false, true, FirstOfThree)]
    [InlineData(false, false, None, FirstOfThree)]
    [InlineData(false, false, FirstOfOne, Alone)]
    [InlineData(false, false, Removed)]
    public void A_first_list_is_the_members_own_only_if_it_was_not_received(bool isOwn, bool hasMarker, params string[] lists) =>
        Assert.Equal(isOwn, MemberListRules.FindOwnFirstList(Self.Node, LogWith(lists), hasMarker) is not null);

    [Theory]
    [InlineData(FirstOfOne, FirstOfOne, true)]
    [InlineData(FirstOfThree, "voters=(1 2 4)", true)]
    [InlineData(FirstOfThree, FirstOfOne, false)]
    [InlineData(null, FirstOfThree, false)]
    public void An_unrecorded_member_campaigns_only_on_a_successor_of_its_own_first_list(string? own, string list, bool campaigns) =>
        Assert.Equal(campaigns, MemberListRules.MayCampaignUnrecorded(own is null ? null : Parse(own), Parse(list)));

    [Theory]
    [InlineData(null, FirstOfOne, false, true)]
    [InlineData(null, FirstOfThree, true, true)]
    [InlineData(null, FirstOfThree, false, false)]
    [InlineData(FirstOfThree, FirstOfThree, true, false)]
    [InlineData(null, Alone, true, false)]
    public void A_file_records_a_received_first_list_where_the_log_would_not(string? own, string list, bool isLogEmpty, bool needsFile) =>
        Assert.Equal(needsFile, MemberListRules.NeedsReceiptMarker(Self.Node, own is null ? null : Parse(own), Parse(list), isLogEmpty));

    [Theory]
    [InlineData(None, OfTwo, false, OfTwo)]
    [InlineData(None, FirstOfThree, true, FirstOfThree)]
    [InlineData(FirstOfThree, Removed, false, FirstOfThree)]
    [InlineData(None, FirstOfThree, false, null)]
    public void A_list_without_an_identity_is_compared_only_with_Peers_or_before_a_removal(
        string previous, string received, bool usesPeers, string? compared) => Assert.Equal(
        compared is null ? null : Parse(compared).ToString(),
        MemberListRules.FindListsToCompare(Self.Node, Parse(previous), Parse(received), usesPeers).SingleOrDefault()?.ToString());

    [Theory]
    [InlineData(0, true, true, false)]
    [InlineData(2, true, true, true)]
    [InlineData(0, false, true, true)]
    [InlineData(0, true, false, true)]
    public void A_restarted_joiner_does_not_dial_a_former_clusters_members(long leader, bool startedAsJoiner, bool isInherited, bool dials) =>
        Assert.Equal(dials, MemberListRules.MayDial(new NodeId(leader), startedAsJoiner, isInherited));

    [Theory]
    [InlineData(FirstOfThree, 2, true)]
    [InlineData(OfTwo, 2, false)]
    [InlineData(FirstOfThree, 1, false)]
    public void A_list_from_before_the_admission_does_not_move_the_leader(string list, long leader, bool keepsAddress) =>
        Assert.Equal(keepsAddress, MemberListRules.KeepsLeaderAddress(Self, Parse(list), new NodeId(leader)));

    [Theory]
    [InlineData(FirstOfThree, 7, 0, true)]
    [InlineData(FirstOfThree, 6, 0, false)]
    [InlineData(FirstOfThree, 6, 9, true)]
    [InlineData("voters=(1 2) incarnations=(1:7)", 6, 0, true)]
    [InlineData("voters=(1 2) incarnations=(1:6)", 7, 0, false)]
    public void A_member_with_a_replaced_log_states_a_list_only_with_an_identity(string list, long hostIncarnation, long identity, bool states) =>
        Assert.Equal(states, MemberListRules.MayState(Self, hostIncarnation, Parse(list), identity));

    private static Configuration Parse(string list) => list.Length == 0 ? Configuration.Empty : Configuration.Parse(list);

    // The first list is the base's, and each further one is a committed entry.
    private static RaftRestore LogWith(string[] lists) => new()
    {
        Configuration = Parse(lists[0]),
        Configurations = [.. lists.Index().Skip(1).Select(static list => new ConfigurationEntry(new LogIndex(list.Index), Parse(list.Item)))],
        HardState = new HardState(new Term(1), NodeId.None, new LogIndex(lists.Length - 1)),
        Last = new LogIndex(lists.Length - 1),
    };
}
