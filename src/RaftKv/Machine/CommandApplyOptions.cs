namespace RaftKv.Machine;

/// <summary>How a store wants its state machine to apply commands. No setting affects the replicated state.</summary>
internal sealed record CommandApplyOptions
{
    /// <summary>
    /// Returns true once closing has timed out. The running batch is then abandoned: nobody waits for its responses, and the next start replays it
    /// from the log.
    /// </summary>
    public Func<bool>? HasCloseTimedOut { get; init; }

    /// <inheritdoc cref="OperationRunner.ResponseBytesLeft"/>
    public long ResponseBytesMax { get; init; } = long.MaxValue;

    /// <summary>Records changes of leases and records for backups. Null if backups are off.</summary>
    public MetadataChangeJournal? Journal { get; init; }
}
