namespace RaftKv.Storage.Wal;

/// <summary>
/// Group commit without timers. A caller writes immediately if no write is in flight. Otherwise it waits, and the first waiting caller then writes
/// for all of them.
/// </summary>
/// <remarks>The queue is bounded by the number of appending threads, because each of them blocks.</remarks>
internal sealed class GroupCommitQueue(Func<long> getWriteBytesMax, Action<List<WalAppendRequest>> commit)
{
    private readonly object _gate = new();
    private readonly Queue<WalAppendRequest> _waitingRequests = new();
    private readonly List<WalAppendRequest> _currentBatch = [];
    private bool _hasActiveWriter;

    /// <summary>Returns when the request has an outcome, whichever thread wrote it.</summary>
    public void SubmitAndWait(WalAppendRequest request)
    {
        bool isWriter;
        using (Uninterruptible.Enter(_gate))
        {
            isWriter = !_hasActiveWriter;
            _hasActiveWriter = true;
            _waitingRequests.Enqueue(request);
        }

        if (isWriter || request.WaitUntilDoneOrPromoted())
            CommitAsWriter(request);
    }

    private void CommitAsWriter(WalAppendRequest writerRequest)
    {
        WalAppendRequest? nextWriter = null;
        try
        {
            DequeueBatch();
            Invariant.Check(_currentBatch[0] == writerRequest);
            commit(_currentBatch);
        }
        finally
        {
            WalAppendRequest[] completedRequests = [.. _currentBatch];
            using (Uninterruptible.Enter(_gate))
            {
                _currentBatch.Clear();
                _hasActiveWriter = _waitingRequests.TryPeek(out nextWriter);
            }

            nextWriter?.PromoteToWriter();
            foreach (WalAppendRequest request in completedRequests)
            {
                if (request != writerRequest)
                    request.Complete();
            }
        }
    }

    private void DequeueBatch()
    {
        long remainingBytes = getWriteBytesMax();
        using (Uninterruptible.Enter(_gate))
        {
            do
            {
                WalAppendRequest request = _waitingRequests.Dequeue();
                _currentBatch.Add(request);
                remainingBytes -= request.Batch.EncodedBytes;
            }
            while (_waitingRequests.TryPeek(out WalAppendRequest? next) && next.Batch.EncodedBytes <= remainingBytes);
        }
    }
}
