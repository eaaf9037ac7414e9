namespace RaftKv.Node.Driver;

/// <summary>What automatic membership aims at, and how long it waits.</summary>
/// <param name="Voters">How many members are to vote.</param>
/// <param name="SteadyTicks">How long a learner must have been fit before it gets a vote, other than that of a voter that stops.</param>
/// <param name="ReplaceTicks">How long a voter is silent, or behind, before it is replaced.</param>
/// <param name="RemoveTicks">How long a member without a vote is silent before it is removed.</param>
internal sealed record PolicyRules(int Voters, long SteadyTicks, long ReplaceTicks, long RemoveTicks);
