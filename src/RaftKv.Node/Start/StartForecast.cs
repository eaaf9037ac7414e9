using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Start;

/// <summary>Says what a start with the member's usual settings would do, as far as its files decide that.</summary>
internal static class StartForecast
{
    // The files do not tell how many members the settings list.
    private static readonly string[] ClusterSizes = ["alone", "as one of two members", "as one of three or more"];

    /// <summary>The forecast for a log whose end cannot be found.</summary>
    public static string ForUnreadableLog() => Describe(static others => StartPolicy.PlanLog(new LogFacts(LogCondition.Unreadable, others)));

    /// <param name="root">The data directory, locked.</param>
    /// <param name="logFolder">The log's folder, or null if the log is in a custom log store.</param>
    /// <param name="log">The content of that folder, or null if it holds no log.</param>
    public static string For(IStorageDirectory root, IStorageDirectory? logFolder, WalVerification? log)
    {
        DirectoryFacts directory = StartFactReader.ReadDirectory(root, options: null);
        StartPlan plan = StartPolicy.PlanDirectory(directory).Then(StartPolicy.PlanOperation(directory));
        if (SecondClusterMarker.Exists(root) && !directory.HasUnfinishedForce)
            plan = plan.Then(StartPolicy.PlanSecondCluster(DataDirectorySeeder.WasSeeded(root), Heard.NotListened));
        if (plan.IsRefusal)
            return plan.ToString();
        if (logFolder is null)
            return "depends on the custom log store";
        LogFacts logFacts = StartFactReader.ReadLog(root, logFolder, otherMembers: 0);
        StoppedGroup[] groups = log is { IsSound: true } ? [.. StoppedMemberChecker.ReadGroups(root, log)] : [];
        if (log is { IsSound: false } || groups.Any(static group => group.MayHaveLostData))
            return "resume if the damaged part of the log is no longer needed; otherwise repair it from other members, or refuse without them";
        if (log is not null && groups.Length == 0)
        {
            return log.Groups.Count == 0
                ? "begin as a new member, because the log is empty; or refuse if the state has data"
                : Describe(static others => StartPolicy.PlanLog(new LogFacts(LogCondition.Missing, others)));
        }
        return Describe(others => groups
            .Select(group => StartPolicy.PlanState(new StateFacts(group.State, CanBeRebuilt: group.HasCompleteLog || others > 0)))
            .Aggregate(plan.Then(StartPolicy.PlanLog(logFacts with { OtherMembers = others })), static (earlier, next) => earlier.Then(next)));
    }

    private static string Describe(Func<int, StartPlan> planWithOtherMembers)
    {
        IGrouping<StartPlan, string>[] plans = [.. ClusterSizes.Index().GroupBy(size => planWithOtherMembers(size.Index), size => size.Item)];
        return plans.Length == 1 ? plans[0].Key.ToString() : string.Join("; ", plans.Select(plan => $"{plan.Key} {string.Join(" or ", plan)}"));
    }
}
