using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Runs deferred maintenance in short slices. It merges waiting versions into their leaves, removes compacted versions, converts values of an earlier
/// format, and moves pages toward the start of the file so that the file can be truncated. The last three tasks request a checkpoint, because freed
/// pages are reusable only after one.
/// </summary>
internal sealed class StoreMaintenance(MvccStore owner, TreeStore store, bool shrinksWhenIdle)
{
    // After this many consecutive rounds that do not make the file smaller, shrinking slows to one round per regular checkpoint. A round takes up to
    // two checkpoints to have an effect, so a longer wait means that an old reader or a busy writer is in the way.
    private const int IneffectiveShrinkRoundsMax = 3;

    // Removing a value's fragments copies several pages, and the copies of one slice must fit the reserve.
    private const int ChangesOnFullDiskMax = 16;

    private readonly HistorySweeper _sweeper = new(owner.Writer);
    private readonly ChangeCompactor _compactor = new(owner.Writer);
    private readonly BufferedVersionMerger _merger = new(store, owner.VersionBuffer);
    private readonly ValueFormatUpgrader _converter = new(store);
    private bool _isReserveLow;    // after the last sweep
    private long _lastStepTransaction;       // the last slice's transaction number
    private uint _smallestPageCount = uint.MaxValue;     // the smallest file size after a round, since the last sweep
    private int _ineffectiveShrinkRounds;
    private bool _isShrinking;

    /// <summary>Whether slices have freed enough pages to justify a checkpoint, and can free no more until it happens.</summary>
    public bool AwaitsCheckpoint => SweepNeedsCheckpoint
        || (!SweepDue && (!_isShrinking || WaitsForIdle) && _ineffectiveShrinkRounds < IneffectiveShrinkRoundsMax
        && _lastStepTransaction > store.LastCheckpoint.Transaction && store.Shrinker.IsWorthCheckpoint(store.PendingReplayCost.Pages));

    /// <summary>Whether there is maintenance work to do.</summary>
    public bool IsDue => SweepDue || ShrinkDue || _merger.IsDue(store.Current) || _converter.IsDue;

    /// <summary>Whether compacted versions should be removed now.</summary>
    public bool SweepDue => owner.CompactionPending && !SweepNeedsCheckpoint;

    /// <summary>Whether pages should be moved toward the start of the file.</summary>
    public bool ShrinkDue => !SweepNeedsCheckpoint && !WaitsForIdle && (_isShrinking || (store.Shrinker.IsDue && MayBeginShrinkRound));

    private bool WaitsForIdle => shrinksWhenIdle && store.Shrinker.CanWaitForIdle;

    // Removing fragments copies their leaves. On a full disk, a checkpoint must free the originals before the copies use up the reserve.
    private bool SweepNeedsCheckpoint => _isReserveLow && owner.CompactionPending && _lastStepTransaction > store.LastCheckpoint.Transaction;

    private bool MayBeginShrinkRound => _ineffectiveShrinkRounds < IneffectiveShrinkRoundsMax
        ? _lastStepTransaction <= store.LastCheckpoint.Transaction
        : _lastStepTransaction < store.LastCheckpoint.Transaction;

    /// <summary>Resets the count of shrink rounds that had no effect.</summary>
    public void RetryShrinking() => _ineffectiveShrinkRounds = 0;

    /// <summary>Removes compacted versions in a separate batch. Returns true if more remain.</summary>
    public bool Sweep(int changesMax)
    {
        if (!owner.CompactionPending)
            return false;
        using MvccWriteTransaction batch = owner.BeginUnthrottledWrite();
        if (store.Space.IsDiskFull && batch.Versions.Format >= StoreFormat.PackedValues)
            changesMax = Math.Min(changesMax, ChangesOnFullDiskMax);
        if (batch.Versions.Format >= StoreFormat.EmbeddedPreviousVersions)
            _compactor.Step(batch.Transaction, batch.Versions, changesMax);
        else
            _sweeper.Step(batch.Transaction, batch.Versions, changesMax);
        store.Writer.Values.RemoveFreedFragments(batch.Transaction);
        _isReserveLow = store.Space.IsReserveLow;
        CommitAndResetShrinking(batch);
        return owner.CompactionPending;
    }

    /// <summary>Converts values of an earlier format in a separate batch. Returns true if more may remain.</summary>
    public bool ConvertValues(int pagesMax)
    {
        if (!_converter.IsDue)
            return false;
        using MvccWriteTransaction batch = owner.BeginUnthrottledWrite();
        _converter.Step(batch.Transaction, pagesMax);
        CommitAndResetShrinking(batch);
        _converter.Advance();
        return _converter.IsDue;
    }

    /// <summary>Merges waiting versions into their leaves in a separate batch, if too many are waiting. Returns true if it ran a batch.</summary>
    public bool MergeBuffered(int versionsMax)
    {
        if (!_merger.IsDue(store.Current))
            return false;
        using MvccWriteTransaction batch = owner.BeginUnthrottledWrite();
        _merger.Step(batch.Transaction, batch.Versions, versionsMax);
        batch.Commit(owner.Applied);
        _merger.Advance();
        return true;
    }

    /// <summary>Moves pages in a separate batch. Returns true if the round over the trees is unfinished.</summary>
    public bool Shrink(int pagesMax)
    {
        using MvccWriteTransaction batch = owner.BeginUnthrottledWrite();
        // IdleShrinker calls this on another thread, so update all round state while the batch holds the write lock.
        bool hasMore = _isShrinking = store.Shrinker.Step(batch.Transaction, pagesMax);
        if (!hasMore)
        {
            _ineffectiveShrinkRounds = store.FreeList.PageCount < _smallestPageCount ? 0 : _ineffectiveShrinkRounds + 1;
            _smallestPageCount = Math.Min(_smallestPageCount, store.FreeList.PageCount);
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
        _lastStepTransaction = batch.Transaction.Number;
        batch.Transaction.IsMaintenance = true;
        batch.Commit(owner.Applied);
    }
}
