using System.Threading.Channels;
using Google.Protobuf;
using RaftKv.Client.Messages;
using RaftKv.Etcd.Wire;
using RaftKv.Watch;

namespace RaftKv.Client.Watching;

/// <summary>
/// One watch. It tracks the next revision that its consumer needs, so it can resume on any stream. The hub's lock guards everything except the
/// consumer's queue.
/// </summary>
internal sealed class RemoteWatch(KeyRange range, WatchOptions options, long startRevision, int bufferBytesMax)
{
    private readonly EtcdKeyRange _wireRange = EtcdKeyRange.Of(range);
    private readonly List<WatchEvent> _pendingEvents = [];

    // Bounded by _bufferedBytes: when the buffer is full, the watch is canceled at the server.
    private readonly Channel<(WatchBatch Batch, long Bytes)> _bufferedBatches =
        Channel.CreateUnbounded<(WatchBatch, long)>(new UnboundedChannelOptions { SingleReader = true });

    private long _bufferedBytes;
    private int _isPaused;
    private volatile bool _hasOverflowed;

    /// <summary>The first revision that has not been queued for the consumer.</summary>
    public long NextRevisionToBuffer { get; private set; } = startRevision;

    /// <summary>The first key of the watched range.</summary>
    public ByteString FirstKey => _wireRange.Key;

    /// <summary>The watch's ID on the current stream, or 0 if no server has the watch.</summary>
    public long IdOnCurrentStream { get; set; }

    /// <summary>Whether the buffer is full, so that the watch must pause.</summary>
    public bool IsBufferFull => _hasOverflowed || Volatile.Read(ref _bufferedBytes) > bufferBytesMax;

    /// <summary>Whether the watch is paused until the consumer has caught up.</summary>
    public bool IsPaused => Volatile.Read(ref _isPaused) != 0;

    /// <summary>Creates the request that starts or resumes the watch.</summary>
    public WatchCreateRequest BuildCreateRequest(long id)
    {
        // Drop the fragments of an incomplete revision, because the server sends them again.
        DropPendingEvents();
        WatchCreateRequest request = new()
        {
            Key = _wireRange.Key,
            RangeEnd = _wireRange.End,
            StartRevision = NextRevisionToBuffer,
            WatchId = id,
            PrevKv = options.IncludePrevious,
            Fragment = true,
            // Progress notifications advance an idle watch's resume revision, so that it does not fall behind a compaction.
            ProgressNotify = true,
        };
        if (options.ExcludePuts)
            request.Filters.Add(WatchCreateRequest.Types.FilterType.Noput);
        if (options.ExcludeDeletes)
            request.Filters.Add(WatchCreateRequest.Types.FilterType.Nodelete);
        return request;
    }

    /// <summary>Creates the request for a watch that needs the same permission as this one, and gets no events.</summary>
    public WatchCreateRequest BuildPingRequest(long id) => new()
    {
        Key = _wireRange.Key,
        RangeEnd = _wireRange.End,
        WatchId = id,
        Filters = { WatchCreateRequest.Types.FilterType.Noput, WatchCreateRequest.Types.FilterType.Nodelete },
    };

    /// <summary>Handles a response. A response without events is a progress notification.</summary>
    public void HandleResponse(WatchResponse response)
    {
        if (_hasOverflowed)
            return;
        if (response.Events.Count == 0)
        {
            if (response.Header.Revision < NextRevisionToBuffer || _pendingEvents.Count > 0)
                return;
            if (options.ReportsProgress)
                BufferBatch([], response.Header.Revision, 0);
            NextRevisionToBuffer = response.Header.Revision + 1;
            return;
        }
        foreach (Event change in response.Events)
        {
            if (change.Kv.ModRevision < NextRevisionToBuffer)
                continue;
            WatchEvent received = EtcdResponseMapper.ToWatchEvent(change);
            if (options.BufferBudget?.TryBuffer(received) == false)
            {
                EndWithOverflow(received.Revision);
                return;
            }
            _pendingEvents.Add(received);
        }
        if (_pendingEvents.Count > 0)
            BufferCompleteRevisions(isLastRevisionComplete: !response.Fragment);
    }

    /// <summary>Ends the watch. The consumer first receives the batches that are already queued.</summary>
    public void End(Exception reason) => _bufferedBatches.Writer.TryComplete(reason);

    /// <summary>Marks the watch as paused until the consumer has caught up.</summary>
    /// <returns>False if the consumer has already caught up and may have missed the flag. The caller must then resume the watch.</returns>
    public bool TryPause()
    {
        Interlocked.Exchange(ref _isPaused, 1);
        return _hasOverflowed || Interlocked.Read(ref _bufferedBytes) > 0 || !TryResume();
    }

    /// <summary>Clears the paused flag. Returns true if this call cleared it.</summary>
    public bool TryResume() => IsPaused && Interlocked.Exchange(ref _isPaused, 0) != 0;

    /// <summary>Returns the next batch. Only the consumer calls it.</summary>
    /// <param name="resume">Resumes a paused watch at a server.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async ValueTask<WatchBatch> ReadNextBatchAsync(Action<RemoteWatch> resume, CancellationToken cancellationToken)
    {
        while (true)
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (_bufferedBatches.Reader.TryRead(out (WatchBatch Batch, long Bytes) readyBatch))
            {
                Interlocked.Add(ref _bufferedBytes, -readyBatch.Bytes);
                options.BufferBudget?.Unbuffer(readyBatch.Batch.Events);
                return readyBatch.Batch;
            }
            if (!_hasOverflowed && TryResume())
                resume(this);
            await _bufferedBatches.Reader.WaitToReadAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    // The watch stays paused at the server until its consumer has taken the complete revisions.
    private void EndWithOverflow(long revision)
    {
        if (_pendingEvents.Count > 0)
            BufferCompleteRevisions(isLastRevisionComplete: _pendingEvents[^1].Revision != revision);
        DropPendingEvents();
        _hasOverflowed = true;
        End(new WatchOverflowException(isBacklog: Interlocked.Read(ref _bufferedBytes) > 0));
    }

    private void DropPendingEvents()
    {
        options.BufferBudget?.Unbuffer(_pendingEvents);
        _pendingEvents.Clear();
        _pendingEvents.TrimExcess();
    }

    // Delivers only complete revisions. The last revision of a fragment may continue in the next response.
    private void BufferCompleteRevisions(bool isLastRevisionComplete)
    {
        int startIndex = 0;
        long batchBytes = 0;
        for (int index = 0; index < _pendingEvents.Count; index++)
        {
            batchBytes += EventBytes(_pendingEvents[index]);
            bool isLastEvent = index + 1 == _pendingEvents.Count;
            bool isRevisionComplete = isLastEvent ? isLastRevisionComplete : _pendingEvents[index + 1].Revision != _pendingEvents[index].Revision;
            if (!isRevisionComplete || (!isLastEvent && batchBytes < options.BatchBytesMax))
                continue;
            BufferBatch(_pendingEvents.GetRange(startIndex, index + 1 - startIndex), _pendingEvents[index].Revision, batchBytes);
            (startIndex, batchBytes) = (index + 1, 0);
        }
        _pendingEvents.RemoveRange(0, startIndex);
    }

    private void BufferBatch(List<WatchEvent> events, long revision, long batchBytes)
    {
        // Add one byte, so that progress batches without events also fill the buffer.
        batchBytes++;
        Interlocked.Add(ref _bufferedBytes, batchBytes);
        _bufferedBatches.Writer.TryWrite((new WatchBatch { Revision = revision, Events = events }, batchBytes));
        NextRevisionToBuffer = revision + 1;
    }

    private static long EventBytes(WatchEvent change) =>
        change.Key.Length + (change.Current?.Value.Length ?? 0) + (change.Previous?.Value.Length ?? 0);
}
