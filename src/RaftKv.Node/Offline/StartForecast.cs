namespace RaftKv.Node.Start;

/// <summary>What a start with the member's usual settings would do. The files do not show how many members those settings list.</summary>
/// <param name="Alone">The plan if the settings show too few other members to readmit this one.</param>
/// <param name="WithOthers">The plan if they show enough.</param>
/// <param name="IsMemberOne">Whether the member's ID is 1.</param>
/// <param name="Dependencies">What else the plan depends on.</param>
internal sealed record StartForecast(StartPlan Alone, StartPlan WithOthers, bool IsMemberOne, IReadOnlyList<string> Dependencies)
{
    public override string ToString()
    {
        bool countsOnPeers = StartPolicy.CountOtherMembers(MemberSetting.Discovers, listedMembers: 0, voters: 3, IsMemberOne) > 0;
        string plans = Alone == WithOthers
            ? Describe(Alone)
            : $"{Describe(WithOthers)} if the settings list three or more members or join a cluster"
                + (countsOnPeers ? ", or have Peers and several voters; otherwise " : "; otherwise, and always with Peers, ") + Describe(Alone);
        if (Dependencies.Count == 0)
            return plans;
        return $"depends on {string.Join(", and on ", Dependencies)}{(Alone == default ? "" : $"; by the files alone, {plans}")}";
    }

    // Whether a new member bootstraps, joins or discovers follows from its settings.
    private static string Describe(StartPlan plan) => plan.Action == StartAction.Bootstrap ? "begin as a new member" : plan.ToString();
}
