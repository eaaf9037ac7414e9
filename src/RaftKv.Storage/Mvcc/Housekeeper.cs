using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Runs deferred maintenance in short slices. It merges waiting versions into their leaves, removes compacted versions, and moves pages toward the
/// start of the file so that the file can be truncated. The last two tasks request a checkpoint, because freed pages are reusable only after one.
/// </summary>
internal sealed class Housekeeper(MvccStore owner, TreeStore store, bool shrinksAtRest)
{
    // The most consecutive shrink rounds without effect. A round shortens the file one checkpoint later, or two if the free list is at the file's
    // end. If the file then has not reached a new minimum since the last sweep, an old reader or a busy writer is blocking it. Shrinking then slows
    // to one round per regular checkpoint.
    private const int FutileRoundsMax = 3;

    private readonly HistorySweeper _sweeper = new(owner.Writer);
    private readonly ChangeCompactor _compactor = new(store, owner.Writer);
    private readonly BufferedVersionMerger _merger = new(store, owner.Waiting);
    private long _lastSlice;       // the last slice's transaction number
    private uint _pagesMin = uint.MaxValue;     // the smallest file size after a round, since the last sweep
    private int _futileRounds;
    private bool _isInRound;

    /// <summary>Whether slices have freed enough pages to justify a checkpoint, and can free no more until it happens.</summary>
    public bool AwaitsCheckpoint => !SweepDue && (!_isInRound || WaitsForRest) && _futileRounds < FutileRoundsMax
        && _lastSlice > store.Durable.Transaction && store.Shrinker.IsWorthCheckpoint(store.SinceDurable.Pages);

    /// <summary>Whether there is maintenance work to do.</summary>
    public bool IsDue => SweepDue || ShrinkDue || _merger.IsDue(store.Current);

    /// <summary>Whether pages should be moved toward the start of the file.</summary>
    public bool ShrinkDue => !WaitsForRest && (_isInRound || (store.Shrinker.IsDue && MayBeginRound));

    private bool WaitsForRest => shrinksAtRest && store.Shrinker.CanWaitForRest;

    private bool SweepDue => owner.CompactionPending;

    private bool MayBeginRound => _futileRounds < FutileRoundsMax
        ? _lastSlice <= store.Durable.Transaction
        : _lastSlice < store.Durable.Transaction;

    /// <summary>Resets the count of shrink rounds that had no effect.</summary>
    public void TryAgain() => _futileRounds = 0;

    /// <summary>Removes compacted versions in a separate batch. Returns true if more remain.</summary>
    public bool Sweep(int changesMax)
    {
        if (!SweepDue)
            return false;
        using MvccWriteTransaction batch = owner.BeginSlice();
        if (batch.Versions.Format >= StoreFormat.Carrying)
            _compactor.Step(batch.Transaction, batch.Versions, changesMax);
        else
            _sweeper.Step(batch.Transaction, batch.Versions, changesMax);
        Commit(batch);
        _futileRounds = 0;
        _pagesMin = uint.MaxValue;
        return SweepDue;
    }

    /// <summary>Merges waiting versions into their leaves in a separate batch, if too many are waiting. Returns true if it ran a batch.</summary>
    public bool Settle(int versionsMax)
    {
        if (!_merger.IsDue(store.Current))
            return false;
        using MvccWriteTransaction batch = owner.BeginSlice();
        _merger.Step(batch.Transaction, batch.Versions, versionsMax);
        batch.Commit(owner.Applied);
        _merger.GoOn();
        return true;
    }

    /// <summary>Moves pages in a separate batch. Returns true if the round over the trees is unfinished.</summary>
    public bool Shrink(int pagesMax)
    {
        using MvccWriteTransaction batch = owner.BeginSlice();
        // IdleShrinker calls this on another thread, so update all round state while the batch holds the write lock.
        bool goesOn = _isInRound = store.Shrinker.Step(batch.Transaction, pagesMax);
        if (!goesOn)
        {
            _futileRounds = store.FreeList.PageCount < _pagesMin ? 0 : _futileRounds + 1;
            _pagesMin = Math.Min(_pagesMin, store.FreeList.PageCount);
        }
        Commit(batch);
        return goesOn;
    }

    private void Commit(MvccWriteTransaction batch)
    {
        _lastSlice = batch.Transaction.Number;
        batch.Transaction.CanWait = true;
        batch.Commit(owner.Applied);
    }
}
