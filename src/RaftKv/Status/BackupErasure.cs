namespace RaftKv;

/// <summary>What an erasure means for the automatic backups. An erasure never deletes a backup.</summary>
public sealed class BackupErasure
{
    /// <summary>Whether a full backup without the erased data is saved.</summary>
    public required bool IsSaved { get; init; }

    /// <summary>Why saving fails, or null.</summary>
    public required string? Failure { get; init; }

    /// <summary>When the retention deletes the last backup that holds erased data. Null until <see cref="IsSaved"/>.</summary>
    /// <remarks>
    /// It follows from <see cref="BackupOptions.Keep"/> and <see cref="BackupOptions.FullInterval"/>. It moves later while the cluster is down or has
    /// no writes, because no scheduled full backup is taken then. A target may also refuse deletions (<see cref="BackupStatus.PruningFailure"/>).
    /// </remarks>
    public required DateTimeOffset? OlderPrunedAt { get; init; }

    /// <summary>Describes the state in one line.</summary>
    public override string ToString() => this switch
    {
        { OlderPrunedAt: { } time } => FormattableString.Invariant(
            $"A new full backup is saved. Older backups hold the erased data until they are pruned, at about {time.UtcDateTime:u}."),
        { Failure: not null } => $"A new full backup is due, but saving fails: {Failure}",
        _ => "A new full backup follows when the leader has erased its files.",
    };
}
