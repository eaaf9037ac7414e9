using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Runs deferred maintenance in short slices. It merges buffered versions into their leaves, removes dead buffered versions and compacted
/// versions, converts values of an earlier format, and moves pages toward the start of the file so that the file can be truncated. All tasks but the
/// first request a checkpoint, because freed pages are reusable only after one.
/// </summary>
internal sealed class StoreMaintenanceRunner(MvccStore mvccStore, TreeStore treeStore, bool shrinksWhenIdle)
{
    // After this many consecutive rounds that do not make the file smaller, shrinking slows to one round per regular checkpoint. A round takes up to
    // two checkpoints to have an effect, so a longer wait means that an old reader or a busy writer is in the way.
    private const int IneffectiveShrinkRoundsMax = 3;

    // Removing a value's fragments copies several pages, and the copies of one slice must fit the reserve.
    private const int SweepChangesOnFullDiskMax = 16;

    private readonly Format2HistorySweeper _format2Sweeper = new(mvccStore.VersionWriter);
    private readonly CompactedChangeSweeper _changeSweeper = new(mvccStore.VersionWriter, mvccStore.SweepsCompactedRevision);
    private readonly BufferedVersionMerger _merger = new(treeStore, mvccStore.BufferedVersionWriter);
    private readonly ValueFormatUpgrader _valueUpgrader = new(treeStore);
    private bool _isDiskReserveLow;    // after the last slice that swept or cleaned
    private long _lastStepTransactionId;       // the last slice's transaction number
    private uint _smallestPageCount = uint.MaxValue;     // the smallest file size after a round, since the last sweep
    private int _ineffectiveShrinkRounds;
    private bool _isShrinking;
    private int _pausedTasks;

    /// <summary>Whether slices have freed enough pages to justify a checkpoint, and can free no more until it happens.</summary>
    public bool AwaitsCheckpoint => SweepNeedsCheckpoint
        || (!IsSweepDue && !IsCleaningDue && (!_isShrinking || !IsShrinkDue) && _ineffectiveShrinkRounds < IneffectiveShrinkRoundsMax
        && _lastStepTransactionId > treeStore.LastCheckpoint.TransactionId
        && treeStore.Shrinker.IsEarlyCheckpointWorthwhile(treeStore.PendingReplayCost.PagesToReread));

    /// <summary>Whether there is maintenance work to do.</summary>
    public bool IsDue => IsSweepDue || IsCleaningDue || IsShrinkDue || IsMergeDue || IsValueUpgradeDue;

    /// <inheritdoc cref="MvccStore.IsSweeping"/>
    public bool IsSweeping => mvccStore.CompactionPending && !IsPaused(MaintenanceTasks.Sweep);

    /// <summary>Whether compacted versions should be removed now.</summary>
    public bool IsSweepDue => IsSweeping && !SweepNeedsCheckpoint;

    /// <summary>Whether pages should be moved toward the start of the file.</summary>
    public bool IsShrinkDue => !IsPaused(MaintenanceTasks.Shrink) && !SweepNeedsCheckpoint && !DefersShrinkUntilIdle
        && (_isShrinking || (treeStore.Shrinker.IsDue && MayBeginShrinkRound));

    private bool IsCleaning => BufferedVersionCleaner.IsDue(treeStore.CurrentState) && !IsPaused(MaintenanceTasks.Clean);

    private bool IsCleaningDue => IsCleaning && !SweepNeedsCheckpoint;

    private bool IsValueUpgradeDue => _valueUpgrader.IsDue && !IsPaused(MaintenanceTasks.UpgradeValues);

    // Merging needs space. On a full disk it would fail every call, although the cleaner is about to free that space.
    private bool IsMergeDue =>
        _merger.IsDue(treeStore.CurrentState) && !IsPaused(MaintenanceTasks.Merge) && !(treeStore.SpaceAllocator.IsDiskFull && IsCleaning);

    private bool DefersShrinkUntilIdle => shrinksWhenIdle && treeStore.Shrinker.CanWaitForIdle;

    // Sweeping and cleaning copy pages. On a full disk, a checkpoint must free the originals before the copies use up the reserve.
    private bool SweepNeedsCheckpoint => _isDiskReserveLow && _lastStepTransactionId > treeStore.LastCheckpoint.TransactionId
        && (IsSweeping || IsCleaning);

    private bool MayBeginShrinkRound => _ineffectiveShrinkRounds < IneffectiveShrinkRoundsMax
        ? _lastStepTransactionId <= treeStore.LastCheckpoint.TransactionId
        : _lastStepTransactionId < treeStore.LastCheckpoint.TransactionId;

    /// <summary>Resets the count of shrink rounds that had no effect.</summary>
    public void ResetIneffectiveShrinkRounds() => _ineffectiveShrinkRounds = 0;

    /// <summary>Whether a task has met a damaged page, and no longer runs.</summary>
    public bool IsPaused(MaintenanceTasks task) => (Volatile.Read(ref _pausedTasks) & (int)task) != 0;

    /// <summary>Runs one slice of a task in a separate batch. Returns true if more may remain.</summary>
    public bool RunSlice(MaintenanceTasks task, int stepsMax)
    {
        try
        {
            return !IsPaused(task) && task switch
            {
                MaintenanceTasks.Sweep => SweepCompactedVersions(stepsMax),
                MaintenanceTasks.Shrink => ShrinkFile(stepsMax),
                MaintenanceTasks.Clean => CleanBufferedVersions(stepsMax),
                MaintenanceTasks.Merge => MergeBufferedVersions(stepsMax),
                MaintenanceTasks.UpgradeValues => UpgradeValueFormat(stepsMax),
                _ => throw new ArgumentOutOfRangeException(nameof(task)),
            };
        }
        catch (StorageCorruptException damage) when (mvccStore.PausesMaintenanceOnDamage)
        {
            // The slice was rolled back, and repeating it would meet the same page.
            treeStore.File.RecordCorruption(damage);
            Interlocked.Or(ref _pausedTasks, (int)task);
            return false;
        }
    }

    private bool SweepCompactedVersions(int changesMax)
    {
        if (!mvccStore.CompactionPending)
            return false;
        using MvccWriteTransaction batch = mvccStore.BeginUnthrottledWrite();
        if (treeStore.SpaceAllocator.IsDiskFull && batch.VersionReader.FormatVersion >= StoreFormatVersion.PackedValues)
            changesMax = Math.Min(changesMax, SweepChangesOnFullDiskMax);
        if (batch.VersionReader.FormatVersion >= StoreFormatVersion.EmbeddedPreviousVersions)
            _changeSweeper.Step(batch.TreeTransaction, batch.VersionReader, changesMax);
        else
            _format2Sweeper.Step(batch.TreeTransaction, batch.VersionReader, changesMax);
        treeStore.Writer.ValueWriter.RemoveFreedFragments(batch.TreeTransaction);
        _isDiskReserveLow = treeStore.SpaceAllocator.IsReserveLow;
        CommitAndResetShrinking(batch);
        return mvccStore.CompactionPending;
    }

    private bool CleanBufferedVersions(int versionsMax)
    {
        if (!IsCleaningDue)
            return false;
        using MvccWriteTransaction batch = mvccStore.BeginUnthrottledWrite();
        // Another thread's batch may have emptied the buffer while this one waited.
        if (!IsCleaningDue)
            return false;
        if (treeStore.SpaceAllocator.IsDiskFull)
            versionsMax = Math.Min(versionsMax, SweepChangesOnFullDiskMax);
        BufferedVersionCleaner.Step(treeStore, mvccStore.BufferedVersionWriter, batch.TreeTransaction, versionsMax);
        _isDiskReserveLow = treeStore.SpaceAllocator.IsReserveLow;
        CommitAndResetShrinking(batch);
        return true;
    }

    private bool UpgradeValueFormat(int pagesMax)
    {
        if (!_valueUpgrader.IsDue)
            return false;
        using MvccWriteTransaction batch = mvccStore.BeginUnthrottledWrite();
        _valueUpgrader.Step(batch.TreeTransaction, pagesMax);
        CommitAndResetShrinking(batch);
        _valueUpgrader.OnStepCommitted();
        return _valueUpgrader.IsDue;
    }

    private bool MergeBufferedVersions(int versionsMax)
    {
        if (!IsMergeDue)
            return false;
        using MvccWriteTransaction batch = mvccStore.BeginUnthrottledWrite();
        _merger.Step(batch.TreeTransaction, batch.VersionReader, versionsMax);
        batch.Commit(mvccStore.Applied);
        _merger.OnStepCommitted();
        return true;
    }

    private bool ShrinkFile(int pagesMax)
    {
        using MvccWriteTransaction batch = mvccStore.BeginUnthrottledWrite();
        // IdleShrinker calls this on another thread, so update all round state while the batch holds the write lock.
        bool hasMore = _isShrinking = treeStore.Shrinker.Step(batch.TreeTransaction, pagesMax);
        if (!hasMore)
        {
            _ineffectiveShrinkRounds = treeStore.FreeList.PageCount < _smallestPageCount ? 0 : _ineffectiveShrinkRounds + 1;
            _smallestPageCount = Math.Min(_smallestPageCount, treeStore.FreeList.PageCount);
        }
        Commit(batch);
        return hasMore;
    }

    // Commits a slice that freed pages, so that shrinking may have an effect again.
    private void CommitAndResetShrinking(MvccWriteTransaction batch)
    {
        Commit(batch);
        _ineffectiveShrinkRounds = 0;
        _smallestPageCount = uint.MaxValue;
    }

    private void Commit(MvccWriteTransaction batch)
    {
        _lastStepTransactionId = batch.TreeTransaction.Id;
        batch.TreeTransaction.IsMaintenance = true;
        batch.Commit(mvccStore.Applied);
    }
}
