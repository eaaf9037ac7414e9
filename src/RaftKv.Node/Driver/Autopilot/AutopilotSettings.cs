namespace RaftKv.Node.Driver.Autopilot;

/// <summary>The target and the timeouts of automatic membership.</summary>
/// <param name="TargetVoterCount">The target number of voters.</param>
/// <param name="PromoteAfterTicks">How long a learner must be fit before it is promoted, unless it replaces a stopping voter.</param>
/// <param name="ReplaceAfterTicks">How long a voter may be unreachable or behind before it is replaced.</param>
/// <param name="RemoveAfterTicks">How long a non-voter may be unreachable before it is removed.</param>
internal sealed record AutopilotSettings(int TargetVoterCount, long PromoteAfterTicks, long ReplaceAfterTicks, long RemoveAfterTicks);
