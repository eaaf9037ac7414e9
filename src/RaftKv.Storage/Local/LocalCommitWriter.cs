using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Wal;

namespace RaftKv.Storage.Local;

/// <summary>Commits groups of batches with one flush each. One thread uses it at a time.</summary>
/// <remarks>
/// A group is applied to an open transaction, then appended to the log, and only then published. So a batch that cannot be applied never reaches the
/// log, and readers never see a change that a crash could undo.
/// </remarks>
internal sealed class LocalCommitWriter(string path, MvccStore store, WriteAheadLog log, LocalMaintenance maintenance, long historyBytesMax)
{
    private readonly WalBatch _entries = new();
    private readonly LocalHistoryLimiter _historyLimiter = new(store, historyBytesMax);

    /// <summary>Gives every request an outcome.</summary>
    public void Commit(List<LocalCommitRequest> group)
    {
        using Lock.Scope scope = Uninterruptible.Enter(maintenance.LogLock);
        if (maintenance.Failure is { } failure)
        {
            group.ForEach(request => request.Error = new StorageFailedException(
                $"The commit was not applied, because the store in {path} failed earlier. Dispose it and open it again: {failure.Message}", failure));
            return;
        }
        try
        {
            maintenance.BeforeCommit(group.Sum(static request => request.Batch.ChangeCount));
            if (group.Count == 1)
                WriteOrReclaimSpace(group);
            else
                Write(group, needsNextSegment: true);
        }
        catch (Exception) when (group.Count > 1)
        {
            // Nothing was applied. Retry each batch alone, so that one that does not fit, or needs a damaged page, does not fail the others.
            group.ForEach(request => Commit([request]));
        }
        catch (StorageFullException error)
        {
            group[0].Error = new StorageFullException(
                $"The commit was not applied, because the disk of {path} is full. Free some space, or dispose open snapshots and delete keys a few "
                + $"at a time. Then retry: {error.Message}", error);
        }
        catch (StorageCorruptException error)
        {
            group[0].Error = LocalDirectory.WithAdvice(path, error);
        }
        catch (Exception error)
        {
            group[0].Error = error;
        }
    }

    // The history is given up only if reusing the log's segments is not enough. Only deletions may use up the last segment.
    private void WriteOrReclaimSpace(List<LocalCommitRequest> group)
    {
        if (TryWrite(group, needsNextSegment: true))
            return;
        maintenance.ReclaimLogSpace();
        bool hasPuts = group[0].Batch.HasPuts;
        if (TryWrite(group, needsNextSegment: hasPuts))
            return;
        maintenance.ReclaimHistorySpace();
        Write(group, needsNextSegment: hasPuts, isLastAttempt: true);
    }

    private bool TryWrite(List<LocalCommitRequest> group, bool needsNextSegment)
    {
        try
        {
            Write(group, needsNextSegment);
            return true;
        }
        catch (StorageFullException)
        {
            return false;
        }
    }

    // Throws only if nothing was applied, now or after a crash.
    private void Write(List<LocalCommitRequest> group, bool needsNextSegment, bool isLastAttempt = false)
    {
        // Freeing a segment takes a write to a later one. So the next segment must exist before the current one is full, or a full disk is final.
        if (needsNextSegment && !log.BuiltInLog!.TryPrepareNextSegment())
            throw new StorageFullException("There is no space for the next segment of the log.");
        store.TreeStore.YieldToWriteLockWaiter();
        using MvccWriteTransaction transaction = store.BeginWrite();
        long lastIndex = Apply(group, transaction);
        if (_entries.IsEmpty)
            return;
        StorePosition position = new(_historyLimiter.MeasureAndCompact(transaction), lastIndex);
        // This is the last step of publishing that needs space, so it must precede the append.
        store.TreeStore.Writer.ValueWriter.RemoveFreedFragments(transaction.TreeTransaction);
        // Reclaiming space takes pages too. If deletions used up the reserve first, no checkpoint could free any.
        if (!isLastAttempt && store.TreeStore.SpaceAllocator.IsReserveNearlyGone)
            throw new StorageFullException("The rest of the reserve is needed to reclaim space.");
        if (AppendAndPublish(transaction, position) is { } error)
        {
            maintenance.Fail(error);
            group.ForEach(request => request.Error = new StorageFailedException(
                $"The outcome of the commit is unknown. Dispose the store in {path}, open it again, and read whether the commit was applied: "
                + error.Message, error));
            return;
        }
        maintenance.AfterCommit(_entries.Bytes);
        _entries.Clear();
    }

    // Returns the index of the last log entry. A batch that changes nothing gets no entry.
    private long Apply(List<LocalCommitRequest> group, MvccWriteTransaction transaction)
    {
        _entries.Clear();
        long index = store.Applied.Index;
        foreach (LocalCommitRequest request in group)
        {
            long revisionBefore = transaction.Revision;
            ReadOnlyMemory<byte> changes = request.Batch.Changes;
            request.AreConditionsMet = request.Batch.AreConditionsMet(transaction);
            if (request.AreConditionsMet && !LocalChangeCodec.TryApply(changes, transaction))
                throw new InvalidOperationException("The batch was changed while it was being committed. Nothing was applied.");
            request.Revision = transaction.Revision;
            request.HasChangedKeys = request.Revision > revisionBefore;
            if (request.HasChangedKeys)
                _entries.AddEntry(LocalDirectory.LogGroup, ++index, request.Revision, 0, changes.Span);
        }
        return index;
    }

    // Returns the error that leaves the outcome unknown, or null on success. Throws if the entries are certainly not in the log.
    private Exception? AppendAndPublish(MvccWriteTransaction transaction, StorePosition position)
    {
        try
        {
            log.Append(_entries);
            transaction.Commit(position);
            return null;
        }
        catch (StorageException error) when (!_entries.IsDurable && error is StorageFullException or StorageIoException)
        {
            // The rejected write may be complete in the file, where a recovery would find it.
            if (log.BuiltInLog!.TryEraseFailedWrite())
                throw;
            return error;
        }
        catch (Exception error)
        {
            return error;
        }
    }
}
