using System.Globalization;

namespace RaftKv;

/// <summary>How the cluster's backups are, as one member knows it. All members learn it from the leader that saves them.</summary>
public sealed class BackupStatus
{
    /// <summary>When the backups were last known to hold all that had been written; null if never. It moves on while nothing is written.</summary>
    public required DateTimeOffset? LastGood { get; init; }

    /// <summary>The newest revision that could be restored then; 0 for none.</summary>
    public required long Revision { get; init; }

    /// <summary>The time since <see cref="LastGood"/>; without one, since this member was opened.</summary>
    public required TimeSpan Age { get; init; }

    /// <summary>Whether <see cref="Age"/> exceeds three times <see cref="BackupOptions.Interval"/> and <see cref="BackupOptions.Timeout"/>.</summary>
    public required bool IsOverdue { get; init; }

    /// <summary>What went wrong; null once a later try was good.</summary>
    public string? Failure { get; init; }

    /// <summary>When that was.</summary>
    public DateTimeOffset? FailedAt { get; init; }

    /// <summary>The same in words.</summary>
    public override string ToString() => (LastGood is null
        ? "There is no backup yet."
        : string.Create(CultureInfo.InvariantCulture, $"The last good backup, of revision {Revision}, is {Age.TotalSeconds:F0} s old."))
        + (Failure is null ? "" : $" Saving fails: {Failure}");
}
