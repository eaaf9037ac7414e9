using System.Globalization;

namespace RaftKv;

/// <summary>The status of the cluster's backups, as known on one member. The leader saves the backups and reports to all members.</summary>
public sealed class BackupStatus
{
    /// <summary>
    /// The last time at which the backups were known to contain all writes, or null if there is none. It also advances while the store is idle.
    /// </summary>
    public required DateTimeOffset? LastGood { get; init; }

    /// <summary>The latest revision that could be restored at <see cref="LastGood"/>, or 0 if there is none.</summary>
    public required long Revision { get; init; }

    /// <summary>The time since <see cref="LastGood"/>. If there is no backup yet, the time since this member was opened.</summary>
    public required TimeSpan Age { get; init; }

    /// <summary>
    /// Whether <see cref="Age"/> exceeds three times <see cref="BackupOptions.Interval"/>, plus <see cref="BackupOptions.Timeout"/>.
    /// </summary>
    public required bool IsOverdue { get; init; }

    /// <summary>Why the last backup failed or cannot be restored, or null if it is good.</summary>
    public string? Failure { get; init; }

    /// <summary>When the last backup failed.</summary>
    public DateTimeOffset? FailedAt { get; init; }

    /// <summary>Why old backup files cannot be deleted, or null. Only the leader reports it. Saving and restoring are not affected.</summary>
    public string? PruningFailure { get; init; }

    /// <summary>
    /// Describes the last revisions that the backups have skipped, for example while their folder was missing, or null. The newest state can still be
    /// restored. Only the member that resumed the backups reports it, until it restarts.
    /// </summary>
    public string? LastGap { get; init; }

    /// <summary>Describes the status in a sentence.</summary>
    public override string ToString() => (LastGood is null
        ? "There is no backup yet."
        : string.Create(CultureInfo.InvariantCulture, $"The last good backup, of revision {Revision}, is {Age.TotalSeconds:F0} s old."))
        + (Failure is null ? "" : $" Saving fails: {Failure}")
        + (LastGap is null ? "" : $" {LastGap}")
        + (PruningFailure is null ? "" : $" Deleting old files fails: {PruningFailure}");
}
