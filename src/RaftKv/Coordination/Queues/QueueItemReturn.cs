namespace RaftKv.Coordination;

/// <summary>How a consumer ends an attempt without completing its item.</summary>
/// <param name="Delay">The time until the next delivery, or null to make the item a dead letter.</param>
/// <param name="Reason">The text to store.</param>
/// <param name="IsPostponement">Whether the attempt has not failed, so that the item's group is not blocked.</param>
/// <param name="CountsAttempt">Whether the attempt brings the item closer to its last one.</param>
internal sealed record QueueItemReturn(TimeSpan? Delay, string? Reason, bool IsPostponement = false, bool CountsAttempt = true)
{
    public bool MakesDeadLetter(QueueItem item) => Delay is null || (CountsAttempt && item.IsLastAttempt);
}
