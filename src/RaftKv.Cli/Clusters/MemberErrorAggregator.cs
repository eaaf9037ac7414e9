namespace RaftKv.Cli.Clusters;

/// <summary>Combines the failures of all members into one error.</summary>
internal static class MemberErrorAggregator
{
    /// <summary>Prefers a refusal to a timeout, because a refusal is more informative and usually the same for all members.</summary>
    public static RaftKvException Combine(IEnumerable<RaftKvException> failures)
    {
        RaftKvException[] allFailures = [.. failures];
        return Array.Find(allFailures, IsRefusal)
            ?? new RaftKvException(string.Join(' ', allFailures.Select(failure => failure.Message)), WriteOutcome.NotApplied)
            {
                Error = RaftKvError.Timeout,
            };
    }

    private static bool IsRefusal(RaftKvException failure) =>
        failure.Error is RaftKvError.AccessDenied or RaftKvError.FormatNotSpoken or RaftKvError.InvalidOptions;
}
