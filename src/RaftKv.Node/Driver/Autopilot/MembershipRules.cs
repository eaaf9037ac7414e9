namespace RaftKv.Node.Driver;

/// <summary>The target and the timeouts of automatic membership.</summary>
/// <param name="Voters">The target number of voters.</param>
/// <param name="SteadyTicks">How long a learner must be fit before it is promoted, unless it replaces a stopping voter.</param>
/// <param name="ReplaceTicks">How long a voter may be unreachable or behind before it is replaced.</param>
/// <param name="RemoveTicks">How long a non-voter may be unreachable before it is removed.</param>
internal sealed record MembershipRules(int Voters, long SteadyTicks, long ReplaceTicks, long RemoveTicks);
