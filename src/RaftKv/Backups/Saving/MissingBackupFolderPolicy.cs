using System.Text;
using RaftKv.Node.Persistence;
using RaftKv.Storage.Disk;

namespace RaftKv.Backups;

/// <summary>
/// Decides whether a backup folder that has lost all its files is an outage, or needs a new chain. A missing folder is always an outage, because a
/// new one would be on this member's own disk. An empty folder may be the mount point of an unmounted share, and only time can tell. A new chain
/// gives up the unsaved revisions, and an erasure would then no longer wait for them.
/// </summary>
/// <remarks>Outlives a term, so that elections do not restart the wait. The start and the backup rounds use it one after another.</remarks>
internal sealed class MissingBackupFolderPolicy(BackupSettings settings, TimeProvider timeProvider)
{
    // The next leader recognizes the outage by this text in the recorded failure.
    private const string OutageMessagePrefix = "The backup folder is missing or empty.";

    // Limits the time without backups if the timeout is long.
    private const int OutageBackupIntervalsMax = 30;
    private const int RetriesPerOutageMin = 3;

    private readonly TimeSpan _outageDurationMax = TimeSpan.FromTicks(
        Math.Min(settings.Timeout.Ticks, OutageBackupIntervalsMax * settings.Interval.Ticks));
    private bool _hasSeenBackups;
    private volatile bool _hasSeenPath;

    // The last good backup identifies an outage, because the folder may have returned while another member was the leader.
    private (DateTimeOffset? LastGoodTime, long Since)? _outage;

    /// <summary>Whether to look for a missing folder again, so that a long backup interval does not prolong the outage.</summary>
    public bool IsRetryDue(BackupState state, TimeSpan sinceLastRound) =>
        IsOutageRecorded(state) && sinceLastRound >= _outageDurationMax / RetriesPerOutageMin;

    /// <summary>Creates the folder if the member sees its path for the first time, and records that in the data directory.</summary>
    public void CreateFolderIfNew(IStorageDirectory dataDirectory)
    {
        if (_hasSeenPath || settings.Target is not FolderBackupTarget folder)
            return;
        string markerName = $"backup-folder-{Crc32C.Compute(Encoding.UTF8.GetBytes(Path.TrimEndingDirectorySeparator(folder.ToString()))):x8}";
        if (!dataDirectory.Exists(markerName))
        {
            folder.Create();
            // A full disk must not stop the backups. The next start then sees the path for the first time again.
            _ = MarkerFile.TryCreate(dataDirectory, markerName);
        }
        _hasSeenPath = true;
    }

    /// <summary>Lists the target.</summary>
    /// <exception cref="IOException">The folder is missing.</exception>
    public async Task<IReadOnlyList<string>> ListFilesAsync(BackupJob job, BackupState state)
    {
        IReadOnlyList<string> names = await job.ListFiles();
        if (names.Count > 0 || settings.Target is not FolderBackupTarget { Exists: false })
            return names;
        TrackOutage(state);
        throw new IOException($"{OutageMessagePrefix} Mount {settings.Target} or move it back. For a new full backup, create that folder.");
    }

    /// <summary>Checks a listing of the target before it is compared with the recorded chain.</summary>
    /// <exception cref="IOException">The folder may still return, so the chain must be kept.</exception>
    public void ThrowIfOutage(IReadOnlyList<string> fileNames, BackupState state, bool isErasurePending, bool isFinalRound)
    {
        if (settings.Target is not FolderBackupTarget)
            return;
        if (fileNames.Any(static name => BackupFileName.Parse(name) is not null))
        {
            (_hasSeenBackups, _outage) = (true, null);
            return;
        }

        // A folder that this member has never seen may be a new or a local one, and a final round has no later chance to save. In both cases a new
        // chain begins immediately, unless that would release an erasure.
        bool hasDisappeared = _hasSeenBackups || IsOutageRecorded(state);
        bool shouldWait = isErasurePending || (hasDisappeared && !isFinalRound);
        if (state.LastFullBackup is null || !shouldWait)
            return;
        if (TrackOutage(state) < _outageDurationMax)
            throw new IOException(
                $"{OutageMessagePrefix} Mount {settings.Target} or move it back. After {_outageDurationMax}, a new full backup is saved there.");
    }

    private static bool IsOutageRecorded(BackupState state) => state.Failure?.StartsWith(OutageMessagePrefix, StringComparison.Ordinal) == true;

    // Returns how long the outage has lasted.
    private TimeSpan TrackOutage(BackupState state)
    {
        if (_outage is not { } outage || outage.LastGoodTime != state.LastSuccessTime)
            _outage = outage = (state.LastSuccessTime, timeProvider.GetTimestamp());
        return timeProvider.GetElapsedTime(outage.Since);
    }
}
