namespace RaftKv.Cli.Clusters;

/// <summary>Says in one error why no member answered.</summary>
internal static class Unanswered
{
    /// <summary>A refusal says more than silence, and is the same for all members as a rule.</summary>
    public static RaftKvException Reason(IEnumerable<RaftKvException> failures)
    {
        RaftKvException[] all = [.. failures];
        return Array.Find(all, IsRefusal)
            ?? new RaftKvException(string.Join(' ', all.Select(failure => failure.Message)), WriteOutcome.NotApplied) { Error = RaftKvError.Timeout };
    }

    private static bool IsRefusal(RaftKvException failure) =>
        failure.Error is RaftKvError.AccessDenied or RaftKvError.FormatNotSpoken or RaftKvError.InvalidOptions;
}
