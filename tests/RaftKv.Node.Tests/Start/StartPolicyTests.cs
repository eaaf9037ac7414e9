using System.Reflection;
using RaftKv.Node.Start;

namespace RaftKv.Node.Tests.Start;

/// <summary>Runs every stage of <see cref="StartPolicy"/> on all of its inputs.</summary>
public sealed class StartPolicyTests
{
    [Fact]
    public void No_start_bootstraps_where_a_fact_shows_earlier_data()
    {
        // For each stage, every plan that it can return, and whether the facts behind that plan show earlier data.
        IEnumerable<(StartPlan Plan, bool ShowsData)>[] stages =
        [
            All<DirectoryFacts>().Select(facts => (StartPolicy.PlanDirectory(facts), facts.HasServerData || facts.HasLocalStore
                || facts.HasUnfinishedRestore || facts.Identity is not (IdentityCondition.Missing or IdentityCondition.Matches))),
            All<LogLocationFacts>().Where(facts => facts.Owner != LogOwner.Unknown).Select(facts =>
                (StartPolicy.PlanLogLocation(facts), facts.Owner == LogOwner.OtherMember || (facts.Recorded != default && !facts.HasLog))),
            All<DirectoryFacts>().Select(facts => (StartPolicy.PlanOperation(facts), facts.HasUnfinishedForce)),
            All<LogFacts>().Select(facts => (StartPolicy.PlanLog(facts), facts.Log is not (LogCondition.NeverCreated or LogCondition.Present))),
            All<GroupFacts>().Select(facts => (StartPolicy.PlanGroup(facts), facts.IsInLog || facts.ReplacesLostLog || facts.Heard == Heard.Cluster)),
            All<StateFacts>().Select(facts => (StartPolicy.PlanState(facts), facts.State != StateCondition.Fits)),
        ];

        (StartPlan Plan, bool ShowsData)[] starts = [.. stages.Aggregate((earlier, later) =>
            from first in earlier.Distinct()
            from next in later.Distinct()
            select (first.Plan.Then(next.Plan), first.ShowsData || next.ShowsData))];

        Assert.Contains((new StartPlan(StartAction.Bootstrap), false), starts);
        Assert.DoesNotContain(starts, start => start is { ShowsData: true, Plan.Action: StartAction.Bootstrap });
    }

    [Fact]
    public void No_stage_discards_the_only_copy()
    {
        Assert.All(Where<LogFacts>(StartPolicy.PlanLog, StartAction.Repair), facts => Assert.True(facts.OtherMembers >= 2));
        Assert.All(Where<LogDamageFacts>(StartPolicy.PlanLogDamage, StartAction.Repair), facts => Assert.True(
            !facts.IsSoleMember && (facts.OthersHaveQuorum || facts is { IsExtentKnown: true, AcceptsEntries: true })));
        Assert.All(Where<LogDamageFacts>(StartPolicy.PlanLogDamage, StartAction.Resume), facts => Assert.True(
            facts is { IsExtentKnown: true, CheckpointHasEntries: true }));
        // A distrusted state stays in place until its replacement has arrived.
        Assert.All(Where<StateFacts>(StartPolicy.PlanState, StartAction.Repair), facts => Assert.True(
            facts.State == StateCondition.Distrusted || facts is { CanBeRebuilt: true, State: not StateCondition.AheadOfLog }));
        // A move overwrites only its own unfinished copy.
        Assert.DoesNotContain(Where<LogLocationFacts>(StartPolicy.PlanLogLocation, StartAction.Resume), facts => facts is
        {
            Recorded: LogPlace.DataDirectory, Configured: not LogPlace.DataDirectory, HasLog: true,
            Owner: not (LogOwner.UnfinishedMove or LogOwner.Unknown),
        });
    }

    [Fact]
    public void A_member_that_can_be_dialed_listens_once_before_it_runs_alone()
    {
        Assert.All(Where<GroupFacts>(StartPolicy.PlanGroup, StartAction.ListenFirst), facts => Assert.Equal(Heard.NotListened, facts.Heard));
        Assert.DoesNotContain(Where<GroupFacts>(StartPolicy.PlanGroup, StartAction.Bootstrap), facts => facts is
        {
            Setting: MemberSetting.Alone, CanBeDialed: true, IsSecondCluster: false, Heard: not Heard.Nobody,
        });
        Assert.All(Enum.GetValues<Heard>(), heard => Assert.True(StartPolicy.PlanSecondCluster(wasRestored: false, heard).IsRefusal));
        Assert.Equal(
            [StartAction.ListenFirst, StartAction.Resume, StartAction.Refuse],
            Enum.GetValues<Heard>().Select(heard => StartPolicy.PlanSecondCluster(wasRestored: true, heard).Action));
    }

    [Fact]
    public void Only_settings_that_allow_for_three_members_count_on_being_readmitted()
    {
        foreach ((MemberSetting setting, int listed, int voters, bool isMemberOne) in All<Tuple<MemberSetting, int, int, bool>>())
        {
            bool expected = setting == MemberSetting.Discovers ? !isMemberOne && voters != 1 : setting == MemberSetting.Joins || listed >= 3;
            Assert.Equal(expected, StartPolicy.CountOtherMembers(setting, listed, voters, isMemberOne) >= 2);
        }
    }

    private static T[] Where<T>(Func<T, StartPlan> stage, StartAction action)
    {
        T[] inputs = [.. All<T>().Where(facts => stage(facts).Action == action)];
        Assert.NotEmpty(inputs);
        return inputs;
    }

    // Reflection includes any fact that is added later.
    private static IEnumerable<T> All<T>()
    {
        ConstructorInfo constructor = typeof(T).GetConstructors().Single();
        IEnumerable<object[]> combinations = [[]];
        foreach (Type type in constructor.GetParameters().Select(parameter => parameter.ParameterType))
        {
            object[] values = type == typeof(bool) ? [false, true] : type == typeof(int) ? [0, 1, 2, 3] : [.. Enum.GetValues(type)];
            combinations = combinations.SelectMany(earlier => values.Select(object[] (value) => [.. earlier, value]));
        }
        return combinations.Select(arguments => (T)constructor.Invoke(arguments));
    }
}
