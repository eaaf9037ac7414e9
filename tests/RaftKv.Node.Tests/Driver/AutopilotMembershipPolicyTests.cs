using RaftKv.Node.Driver.Autopilot;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Driver;

/// <summary>Source: docs/internals/members.md, who votes.</summary>
public sealed class AutopilotMembershipPolicyTests
{
    private const long Steady = 10;
    private const long Replace = 100;
    private const long Remove = 1000;

    // One word per member, numbered from 1; the first is the leader. V is a voter, W a witness and L a learner, followed by the state, and by the
    // zone and ordinal after colons.
    [Theory]
    [InlineData(3, "V V V L", "")]
    [InlineData(3, "V V Vabsent L", "")]
    [InlineData(3, "V V Vdead L", "+4 -3")]
    [InlineData(3, "V V Vdead Lnew", "")]
    [InlineData(3, "V V Vbehind L", "")]
    [InlineData(3, "V V Vhung L", "+4 -3")]
    [InlineData(3, "V V Vhung Lhung", "")]
    [InlineData(3, "V::1 V::2 Vdead::3 Lunproven::0 L::4", "+5 -3")]
    [InlineData(3, "V V Vdead Lunproven", "+4 -3")]
    [InlineData(3, "V::2 V::3 V::4 Lunproven::0", "")]
    [InlineData(3, "V::2 Vunproven::0 Vunproven::3 L::1", "")]
    [InlineData(3, "V:a V:a V:a Lunproven:b", "")]
    [InlineData(3, "V:a V:a V:b Lunproven:c", "")]
    [InlineData(3, "V:a Vunproven:a V:b Lunproven:c", "+4 -2")]
    [InlineData(3, "V:a Vunproven:a V:b Lcrashed:c", "")]
    [InlineData(3, "V:a Vunproven:a Vunproven:a Lunproven:b Lunproven:c", "")]
    [InlineData(5, "V:a V:a Vunproven:a V:b V:b Lunproven:b Lunproven:c", "+7 -3")]
    [InlineData(3, "V:a V:b Vdead:c Lcrashed:c L:a", "+5 -3")]
    [InlineData(3, "V V Vdead Lbehind Lstopping Labsent", "")]
    [InlineData(3, "V V Vgone", "")]
    [InlineData(3, "V Vdead Vdead L L", "")]
    [InlineData(3, "V V Vstopping Lnew", "+4 -3")]
    [InlineData(3, "V Vstopping Vdead L", "+4 -3")]
    [InlineData(3, "Vstopping V V L", "lead 2")]
    [InlineData(3, "Vstopping Vstopping V L", "+4 -2")]
    [InlineData(3, "Vstopping V V L Lreleased", "x5")]
    [InlineData(3, "Vstopping V V", "")]
    [InlineData(3, "Vstopping L", "+2 -1")]
    [InlineData(3, "Vdraining V V", "lead 2")]
    [InlineData(3, "V V Vdraining L", "+4 -3")]
    [InlineData(3, "Vstopping V V L Ldraining", "lead 2")]
    [InlineData(3, "V V V Lkilled", "x4")]
    [InlineData(3, "V::0 V::1 V::4 L::3 L::2", "+5 -3")]
    [InlineData(3, "V::4 V::1 V::0 L::2", "lead 3")]
    [InlineData(3, "V::0 V::1 V::2 L::3", "")]
    [InlineData(3, "V:a:0 V:b:1 V:c:4 L:a:2", "")]
    [InlineData(3, "V::0 V::1 Vstopping::2 L::3", "")]
    [InlineData(3, "V::0 V::1 Vdraining::2 L::3", "+4 -3")]
    [InlineData(3, "V L", "")]
    [InlineData(3, "V L L L", "+2 +3")]
    [InlineData(3, "V V L L", "+3")]
    [InlineData(5, "V V V L", "")]
    [InlineData(3, "V V V V V", "")]
    [InlineData(3, "V V V V Vstopping L", "-5")]
    [InlineData(3, "V V Vbehind V", "-3")]
    [InlineData(3, "V V V Lreleased Lstopping Lreleased", "x4 x6")]
    [InlineData(3, "V V V Ldead Lgone", "x5")]
    [InlineData(3, "V:a V:a V:b L:a L:b L:c", "+6 -2")]
    [InlineData(3, "V:a V:a V:b L:b L", "")]
    [InlineData(3, "V:a V:a Vabsent:b L:c", "")]
    [InlineData(3, "V:a V:b Vdead:c L:a L:c", "+5 -3")]
    [InlineData(3, "V:a L:a L:b L:b L:c", "+3 +5")]
    public void The_most_urgent_step_is_taken(int wanted, string members, string expected)
    {
        MembershipDecision? decision = AutopilotMembershipPolicy.Decide(Parse(members), Rules(wanted));

        string[] steps = decision is null ? [] : decision.LeadershipTransferTarget != NodeId.None ? [$"lead {decision.LeadershipTransferTarget}"] :
        [
            .. decision.MembersToPromote.Select(member => $"+{member}"), .. decision.MembersToDemote.Select(member => $"-{member}"),
            .. decision.MembersToRemove.Select(member => $"x{member}"),
        ];
        Assert.Equal(expected, string.Join(' ', steps));
        Assert.True(decision is null || decision.Description.Contains(", because ", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(3, "V V Wdead L", "+4 x3")]
    [InlineData(3, "V V Whung L", "+4 x3")]
    [InlineData(3, "V V V Wdead", "x4")]
    [InlineData(3, "V V Wabsent L", "")]
    [InlineData(3, "V V Wstopping L", "")]
    [InlineData(3, "V V Wgone", "")]
    [InlineData(3, "V V V W", "-2")]
    [InlineData(3, "V V W W", "")]
    public void A_witness_is_removed_only_when_it_has_failed_and_never_outnumbers_the_data_voters(int wanted, string members, string expected) =>
        The_most_urgent_step_is_taken(wanted, members, expected);

    [Fact]
    public void No_step_lowers_the_fault_tolerance_and_the_steps_terminate_for_any_members()
    {
        string[] states = ["", "", "", "", "", "new", "unproven", "behind", "hung", "absent", "dead", "gone", "stopping", "released"];
        SplittableRandom random = new(26);
        for (int round = 0; round < 5000; round++)
        {
            int wanted = 1 + 2 * random.Range(0, 3);
            string words = string.Join(' ', Enumerable.Range(0, random.Range(1, 10)).Select(at =>
                $"{(at == 0 || random.Chance(0.5) ? 'V' : 'L')}{(at == 0 ? "" : states[random.Range(0, states.Length)])}:{random.Range(0, 3)}"));
            MemberHealth[] members = Parse(words);
            for (int steps = 0; AutopilotMembershipPolicy.Decide(members, Rules(wanted)) is { } decision; steps++)
            {
                MemberHealth[] next =
                [
                    .. members.Where(member => !decision.MembersToRemove.Contains(member.Id)).Select(member => member with
                    {
                        Kind = decision.MembersToPromote.Contains(member.Id) ? MemberKind.Voter
                            : decision.MembersToDemote.Contains(member.Id) ? MemberKind.Learner : member.Kind,
                    }),
                ];
                Assert.True(
                    FailuresTolerated(next) >= FailuresTolerated(members) && Voters(next) >= Math.Min(wanted, Voters(members)) && steps < 20,
                    $"{wanted}: {words}");
                members = next;
            }
        }

        static int Voters(MemberHealth[] members) => members.Count(member => member.HasVote);
        static int FailuresTolerated(MemberHealth[] members) =>
            members.Count(member => member is { HasVote: true, IsHealthy: true }) - (Voters(members) / 2 + 1);
    }

    [Fact]
    public void Reports_match_the_wire_format_and_truncated_ones_are_rejected()
    {
        ClusterHealth health = new() { FailuresTolerated = 1, Voters = 5, Absent = [new NodeId(7)], IsDegraded = true, Activity = "x" };
        byte[] member = new MemberStatusReport(9, IsStopping: true, "a").Encode();
        byte[] leader = new LeaderHealthReport(new Term(3), 9, MemberMayExit: true, IsSpareLearner: false, health).Encode();

        Assert.Equal("010109000000000000000161", Convert.ToHexString(member));
        Assert.Equal("020D030000000000000009000000000000000100050001000100070000000000000078", Convert.ToHexString(leader));
        MemberStatusReport draining = new(9, IsStopping: false, null) { IsDraining = true, PodOrdinal = 2 };
        Assert.Equal("010209000000000000000002000000", Convert.ToHexString(draining.Encode()));
        Assert.Equal(draining, MemberStatusReport.Decode(draining.Encode()));
        MemberStatusReport[] running =
            [draining with { UptimeInElectionTimeouts = 3 }, draining with { UptimeInElectionTimeouts = 3, PodOrdinal = null }];
        Assert.Equal("0106090000000000000000020000000300", Convert.ToHexString(running[0].Encode()));
        Assert.Equal(running, running.Select(static report => MemberStatusReport.Decode(report.Encode())));
        Assert.Equal(member, MemberStatusReport.Decode([.. member, 1])!.Encode());
        Assert.Equal(leader, LeaderHealthReport.Decode([.. leader, 1])!.Encode());
        Assert.All(Enumerable.Range(0, member.Length), length => Assert.Null(MemberStatusReport.Decode(member.AsSpan(0, length))));
        Assert.All(Enumerable.Range(0, leader.Length), length => Assert.Null(LeaderHealthReport.Decode(leader.AsSpan(0, length))));
    }

    [Theory]
    [InlineData("orders-0", 0)]
    [InlineData("shop-orders-12", 12)]
    [InlineData("orders-7d9f8c6b5-24567", null)]
    [InlineData("node1", null)]
    [InlineData("orders-", null)]
    public void The_ordinal_is_the_number_that_ends_the_name_of_a_statefulsets_pod(string host, int? ordinal) =>
        Assert.Equal(ordinal, Workers.PodOrdinalParser.Parse(host));

    private static AutopilotSettings Rules(int wanted) => new(wanted, Steady, Replace, Remove);

    private static MemberHealth[] Parse(string members) => [.. members.Split(' ').Select((word, at) =>
    {
        string[] parts = word.Split(':');
        string state = parts[0][1..];
        MemberKind kind = word[0] switch { 'V' => MemberKind.Voter, 'W' => MemberKind.Witness, _ => MemberKind.Learner };
        return new MemberHealth(new NodeId(at + 1), kind)
        {
            IsLeader = at == 0,
            UnreachableTicks = state switch { "absent" => Replace - 1, "dead" => Replace, "gone" => Remove, _ => 0 },
            IsUnreachable = state is "absent" or "dead" or "gone" or "killed",
            IsBehind = state is "behind" or "hung",
            BehindTicks = state switch { "behind" => Replace - 1, "hung" => Replace, _ => 0 },
            IsStablyEligibleAsVoter = state == "",
            TicksEligibleAcrossTerms = state == "" ? Remove : Steady,
            LeaderContactTicks = state == "" ? Remove : Steady,
            HasCrashedRecently = state == "crashed",
            IsStopping = state is "stopping" or "released" or "draining" or "killed",
            IsDraining = state is "draining" or "killed",
            StoppingTicks = state == "draining" ? Steady : 0,
            MayExit = state == "released",
            TicksEligibleAsVoter = state switch { "" or "unproven" or "crashed" => Steady, "new" => Steady - 1, _ => null },
            Zone = parts.ElementAtOrDefault(1),
            PodOrdinal = parts is [_, _, var ordinal] ? ordinal[0] - '0' : null,
        };
    })];
}
