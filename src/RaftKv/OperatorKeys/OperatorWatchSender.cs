using RaftKv.Watch;

namespace RaftKv.Operations;

/// <summary>Sends the changes of a range to operators. A call blocks until the watch fails or the operator leaves.</summary>
internal sealed class OperatorWatchSender(IKeyValueStore store, int pageBytes)
{
    // Half of the connections that a member serves, so that forgotten watches cannot lock operators out.
    private const int WatchesMax = 8;

    // An estimate of the JSON around a key and its value.
    private const int PairOverheadBytes = 100;

    // Only a failed send shows that the operator has left, and only a missing message shows the operator that this member hangs.
    private static readonly TimeSpan KeepAliveInterval = TimeSpan.FromSeconds(2);

    private int _watchCount;

    public void Serve(OperatorRequest request, Action<OperatorResponse> send, TimeProvider time, CancellationToken stoppingToken)
    {
        try
        {
            if (Interlocked.Increment(ref _watchCount) > WatchesMax)
            {
                throw new RaftKvException($"The member already serves {WatchesMax} watches of the tool. End one of them.", WriteOutcome.NotApplied)
                {
                    Error = RaftKvError.Busy,
                };
            }
            SendBatches(request, send, time, stoppingToken);
        }
        finally
        {
            Interlocked.Decrement(ref _watchCount);
        }
    }

    private void SendBatches(OperatorRequest request, Action<OperatorResponse> send, TimeProvider time, CancellationToken stoppingToken)
    {
        using CancellationTokenSource ending = CancellationTokenSource.CreateLinkedTokenSource(stoppingToken);
        IAsyncEnumerator<WatchBatch> batches =
            OperatorWatch.FollowAsync(store, request.ToRange(), request.Revision, ending.Token).GetAsyncEnumerator(ending.Token);
        Task<bool> nextBatch = batches.MoveNextAsync().AsTaskInPlace();
        try
        {
            long? sentRevision = null;
            for (Task keepAliveDue = InPlaceTask.Delay(KeepAliveInterval, time); ;)
            {
                if (!InPlaceTask.WhenAny(nextBatch, keepAliveDue).GetAwaiter().GetResult().Is(nextBatch))
                {
                    send(new OperatorResponse { More = true, WatchedRevision = sentRevision });
                    keepAliveDue = InPlaceTask.Delay(KeepAliveInterval, time);
                    continue;
                }
                if (!nextBatch.GetAwaiter().GetResult())
                    return;
                SendInPages(batches.Current, send);
                sentRevision = batches.Current.Revision;
                nextBatch = batches.MoveNextAsync().AsTaskInPlace();
            }
        }
        finally
        {
            // An enumerator cannot be disposed while it is moving. How that move ends concerns nobody, because the operator is gone.
            ending.Cancel();
            _ = nextBatch.WhenEnded().GetAwaiter().GetResult().Exception;
            batches.DisposeAsync().AsTaskInPlace().GetAwaiter().GetResult();
        }
    }

    // One revision, such as the deletion of a prefix, can exceed the largest message.
    private void SendInPages(WatchBatch batch, Action<OperatorResponse> send)
    {
        (List<KeyValueDto> page, long bytes) = ([], 0);
        foreach (WatchEvent change in batch.Events)
        {
            if (bytes >= pageBytes)
            {
                send(new OperatorResponse { More = true, Pairs = page });
                (page, bytes) = ([], 0);
            }
            page.Add(KeyValueDto.Of(change));
            bytes += change.Key.Length + page[^1].Value.Length + PairOverheadBytes;
        }
        send(new OperatorResponse { More = true, Pairs = page, WatchedRevision = batch.Revision });
    }
}
