using static RaftKv.Diagnostics.FindingFormatter;

namespace RaftKv.Diagnostics;

/// <summary>The live settings that the members' applications have refused.</summary>
internal static class LiveSettingChecks
{
    private const string NextStep = "Read the reason in the member's log (event 84), and correct the setting with `raftkv put` or `raftkv delete`.";

    public static IEnumerable<Finding> Run(ClusterFacts facts) => ListKeys(facts).Concat(CountUnlistedKeys(facts));

    private static IEnumerable<Finding> ListKeys(ClusterFacts facts) =>
        from report in facts.Answers
        from key in report.RefusedSettings?.Keys ?? []
        group facts.NameOf(report.Id) by key into refusals
        let members = refusals.Distinct().ToArray()
        let text = $"The live setting '{refusals.Key}' is refused on {FormatMembers(members)}."
        select new Finding(CheckNames.Setting, IsCritical: false, members, text, NextStep) { Subject = refusals.Key };

    private static IEnumerable<Finding> CountUnlistedKeys(ClusterFacts facts) =>
        from report in facts.Answers
        where report.RefusedSettings is { } refused && refused.Count > refused.Keys.Count
        group facts.NameOf(report.Id) by report.RefusedSettings!.Count into refusals
        let members = refusals.ToArray()
        let text = $"The application refuses a total of {FormatCount(refusals.Key, "live setting")} on {FormatMembers(members)}."
        select new Finding(CheckNames.Setting, IsCritical: false, members, text, NextStep);
}
