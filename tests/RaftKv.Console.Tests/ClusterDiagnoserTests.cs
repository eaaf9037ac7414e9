using RaftKv.Diagnostics;

namespace RaftKv.WebConsole.Tests;

/// <summary>Where the diagnosis draws its lines. Troubles in real members are planted by DoctorTests of RaftKv.Cli.Tests.</summary>
public sealed class ClusterDiagnoserTests
{
    private static readonly DateTimeOffset Now = new(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);

    [Fact]
    public void Lag_is_reported_for_a_stuck_member_but_not_for_one_trailing_a_busy_leader()
    {
        ClusterFacts earlier = Three(committed: 1000);
        ClusterFacts busy = Three(committed: 900_000, third => third.Applied = 1000);
        ClusterFacts stuck = Three(committed: 1000, third => third.Applied = 999);

        Assert.Empty(ClusterDiagnoser.Evaluate(busy, earlier));
        Assert.Empty(ClusterDiagnoser.Evaluate(stuck, null));
        Assert.StartsWith("Member c lacks 1 entry", Assert.Single(ClusterDiagnoser.Evaluate(stuck, earlier)).Text, StringComparison.Ordinal);
    }

    [Fact]
    public void The_lag_of_a_member_without_facts_is_taken_from_the_leader()
    {
        ClusterFacts facts = Three(committed: 10);
        facts.Answers = [.. facts.Answers.Take(2)];
        facts.Answers[0].Peers = [new PeerFacts(3, Match: 10, Lag: 0)];
        Assert.Empty(ClusterDiagnoser.Evaluate(facts, facts));

        facts.Answers[0].Peers = [new PeerFacts(3, Match: 4, Lag: 6)];
        Assert.Equal(CheckNames.Lag, Assert.Single(ClusterDiagnoser.Evaluate(facts, facts)).Check);
    }

    [Fact]
    public void Recovery_advice_prefers_the_survivor_with_the_newest_term_over_the_longest_log()
    {
        ClusterFacts facts = new()
        {
            Members = [.. "abcde".Select((name, at) => new ListedMember(at + 1, $"{name}", Votes: true))],
            Answers = [new() { Id = 1, LastTerm = 2, LastIndex = 90 }, new() { Id = 2, LastTerm = 3, LastIndex = 80 }],
        };

        Finding finding = Assert.Single(ClusterDiagnoser.Evaluate(facts, null));

        Assert.Equal(["c", "d", "e"], finding.Members);
        Assert.Contains("stop member b,", finding.NextStep, StringComparison.Ordinal);
    }

    [Fact]
    public void Forcing_a_new_cluster_is_not_advised_while_a_quorum_responds()
    {
        ClusterFacts facts = Three(committed: 10);
        foreach (MemberFacts response in facts.Answers)
            response.Leader = null;

        Assert.DoesNotContain("force", Assert.Single(ClusterDiagnoser.Evaluate(facts, null)).NextStep, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(365 * 24, 31 * 24, null)]
    [InlineData(365 * 24, 29 * 24, "warning")]
    [InlineData(24, 8, null)]
    [InlineData(24, 4, "warning")]
    [InlineData(24, -1, "critical")]
    public void A_certificate_is_reported_in_its_last_month_or_the_last_fifth_of_a_short_lifetime(int lifeHours, int leftHours, string? severity)
    {
        DateTimeOffset end = Now.AddHours(leftHours);
        ClusterFacts facts = Three(committed: 10);
        foreach (MemberFacts response in facts.Answers)
            response.Certificates = [new CertificateFacts("members", "CN=root", end.AddHours(-lifeHours), end)];

        Assert.Equal(severity, ClusterDiagnoser.Evaluate(facts, null).SingleOrDefault()?.Severity);
    }

    [Fact]
    public void Hashes_on_either_side_of_a_compaction_are_not_compared()
    {
        Assert.Empty(ClusterDiagnoser.Evaluate(Three(committed: 10, third => third.Hash = new HashFacts(5, 10, 2)), null));
        Assert.Equal(
            ["c"], Assert.Single(ClusterDiagnoser.Evaluate(Three(committed: 10, third => third.Hash = new HashFacts(0, 10, 2)), null)).Members);
    }

    [Fact]
    public void A_few_slow_flushes_are_not_reported_and_critical_findings_are_listed_first()
    {
        Assert.Empty(ClusterDiagnoser.Evaluate(Three(committed: 10, third => (third.Flushes, third.FlushMilliseconds) = (4, 5000)), null));
        ClusterFacts both = Three(committed: 10, third => (third.Flushes, third.FlushMilliseconds, third.IsShortOfSpace) = (5, 100, true));
        Assert.Equal([CheckNames.Space, CheckNames.Flush], ClusterDiagnoser.Evaluate(both, null).Select(finding => finding.Check));
    }

    [Fact]
    public void A_duplicate_member_is_not_treated_as_a_second_cluster()
    {
        const string Report = "two processes claim to be member 3; stop one of them, or give it its own NodeId";

        Finding finding = Assert.Single(ClusterDiagnoser.Evaluate(Three(committed: 10, third => third.Conflict = Report), null));

        Assert.Equal((CheckNames.Quorum, true, Report), (finding.Check, finding.IsCritical, finding.Text));
        Assert.DoesNotContain("which cluster", finding.NextStep, StringComparison.Ordinal);
    }

    [Fact]
    public void A_diagnosis_is_inconclusive_if_no_finding_explains_the_reduced_fault_tolerance()
    {
        ClusterFacts facts = Three(committed: 10);
        Assert.True(ClusterDiagnoser.CanConfirmHealthy(facts, null));

        facts.Answers[0].Health = new HealthFacts(FailuresTolerated: 0, Absent: [], Activity: "");

        Assert.Empty(ClusterDiagnoser.Evaluate(facts, null));
        Assert.False(ClusterDiagnoser.CanConfirmHealthy(facts, null));
    }

    [Fact]
    public void Facts_from_another_release_are_parsed_despite_missing_and_unknown_fields()
    {
        ClusterFacts facts = ClusterFacts.Parse(
            """{"members":[{"id":1,"name":"a","votes":true,"zone":"x"}],"answers":[{"id":1,"leader":1,"temperature":7}]}""");

        Assert.Empty(ClusterDiagnoser.Evaluate(facts, facts));
    }

    [Theory]
    [InlineData("aab", "c", true)]
    [InlineData("aaa", "b", true)]
    [InlineData("aaabc", "ab", true)]
    [InlineData("aab", "", false)]
    [InlineData("aab", "ab", false)]
    [InlineData("abc", "d", false)]
    [InlineData("aabbc", "d", false)]
    [InlineData("a", "b", false)]
    [InlineData("---", "a", false)]
    [InlineData("aaa", "-", false)]
    public void A_quorum_in_one_zone_is_reported_only_if_promoting_a_learner_would_help(string voters, string learners, bool isReported)
    {
        string zones = voters + learners;
        ClusterFacts facts = new()
        {
            Members = [.. zones.Select((_, at) => new ListedMember(at + 1, $"{at + 1}", Votes: at < voters.Length))],
            Answers = [.. zones.Select((zone, at) => new MemberFacts { Id = at + 1, Leader = 1, Zone = zone == '-' ? null : $"{zone}" })],
        };

        Assert.Equal(isReported ? [CheckNames.Zone] : [], ClusterDiagnoser.Evaluate(facts, null).Select(finding => finding.Check));
    }

    private static ClusterFacts Three(long committed, Action<MemberFacts>? changeThird = null)
    {
        ClusterFacts facts = new()
        {
            Members = [.. "abc".Select((name, at) => new ListedMember(at + 1, $"{name}", Votes: true))],
            Answers =
            [
                .. Enumerable.Range(1, 3).Select(id => new MemberFacts
                {
                    Id = id, Time = Now, Leader = 1, Committed = committed, Applied = committed, Hash = new HashFacts(0, 10, 1),
                    Health = new HealthFacts(1, [], ""),
                }),
            ],
        };
        changeThird?.Invoke(facts.Answers[2]);
        return facts;
    }
}
