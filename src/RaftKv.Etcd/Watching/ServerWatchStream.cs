using Google.Protobuf;
using Grpc.Core;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Members;
using RaftKv.Etcd.Wire;
using RaftKv.Watch;

namespace RaftKv.Etcd.Watching;

/// <summary>
/// Serves one client's stream and all its watches. Events are never queued: the next ones are read only after the connection has accepted the
/// previous ones.
/// </summary>
/// <param name="store">The store.</param>
/// <param name="headers">Creates response headers.</param>
/// <param name="responses">The stream to the client.</param>
/// <param name="memoryLimiter">Reserves memory for large batches.</param>
/// <param name="fragmentBytesMax">The size above which a response is split, if its watch accepts fragments.</param>
/// <param name="createPermissionChecker">Creates the permission check of a watch. A denied watch does not end its stream.</param>
internal sealed class ServerWatchStream(
    KeyValueStore store, ResponseHeaderFactory headers, IServerStreamWriter<WatchResponse> responses, WatchMemoryLimiter memoryLimiter,
    int fragmentBytesMax,
    Func<WatchCreateRequest, WatchPermissionChecker> createPermissionChecker) : IDisposable
{
    // Buffered responses are flushed when they exceed this size.
    private const int UnflushedBytesMax = 64 * 1024;

    // Limits a turn, so that a steady flow of events cannot starve the client's requests.
    private const int NotificationsPerSendPassMax = 1024;

    private const long AllWatchesId = -1;

    private static readonly TimeSpan SlowStreamThreshold = TimeSpan.FromMilliseconds(100);
    private static readonly ByteString SmallestKey = ByteString.CopyFrom(0);
    private static readonly WriteOptions BufferedWriteOptions = new(WriteFlags.BufferHint);

    private readonly WatchSet _watches = store.OpenWatches();

    // Guards writing to the stream, and the fields below.
    private readonly SemaphoreSlim _writeLock = new(1);
    private readonly Dictionary<long, ServerWatchState> _statesByWatchId = [];
    private ResponseHeader? _cachedHeader;
    private int _unflushedBytes;
    private long _nextWatchId;
    private bool _isStreamProgressDue;
    private bool _isPerWatchProgressDue;

    // The timestamp since which the stream has continuously had events to send, or 0 if it is idle.
    private long _backlogStartTimestamp;

    /// <summary>Returns the number of watches, and whether the stream has lagged for more than 100 ms. Thread-safe.</summary>
    public (int Watches, bool IsSlow) GetStats() =>
        (_statesByWatchId.Count, Volatile.Read(ref _backlogStartTimestamp) is not 0 and var behindSince
            && TimeProvider.System.GetElapsedTime(behindSince) > SlowStreamThreshold);

    /// <summary>Sends the events of all watches until the client disconnects.</summary>
    public async Task SendLoopAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            Task readyTask = _watches.WaitAsync(cancellationToken);
            if (!readyTask.IsCompleted)
                Volatile.Write(ref _backlogStartTimestamp, 0);
            await readyTask.ConfigureAwait(false);
            if (_backlogStartTimestamp == 0)
                Volatile.Write(ref _backlogStartTimestamp, TimeProvider.System.GetTimestamp());
            await memoryLimiter.BeginSendPassAsync(cancellationToken).ConfigureAwait(false);
            try
            {
                await RunUnderWriteLockAsync(SendEventsAsync, cancellationToken).ConfigureAwait(false);
            }
            finally
            {
                memoryLimiter.EndSendPass();
            }
        }
    }

    /// <summary>Handles a create, cancel or progress request.</summary>
    public Task HandleAsync(WatchRequest request, CancellationToken cancellationToken) => RunUnderWriteLockAsync(
        token => request.RequestUnionCase switch
        {
            WatchRequest.RequestUnionOneofCase.CreateRequest => CreateWatchAsync(request.CreateRequest, token),
            WatchRequest.RequestUnionOneofCase.CancelRequest => CancelWatchAsync(request.CancelRequest.WatchId, token),
            WatchRequest.RequestUnionOneofCase.ProgressRequest => ScheduleProgressReportAsync(isForWholeStream: true, token),
            _ => Task.CompletedTask,
        },
        cancellationToken);

    /// <summary>Sends a progress notification to each watch that requested them and has had no events since the last call.</summary>
    public Task ReportPerWatchProgressAsync(CancellationToken cancellationToken) =>
        RunUnderWriteLockAsync(token => ScheduleProgressReportAsync(isForWholeStream: false, token), cancellationToken);

    /// <summary>Sends one progress notification for all watches, as if the client had requested it.</summary>
    public Task ReportWholeStreamProgressAsync(CancellationToken cancellationToken) =>
        RunUnderWriteLockAsync(token => ScheduleProgressReportAsync(isForWholeStream: true, token), cancellationToken);

    public void Dispose()
    {
        _watches.Dispose();
        _writeLock.Dispose();
    }

    private async Task RunUnderWriteLockAsync(Func<CancellationToken, Task> action, CancellationToken cancellationToken)
    {
        await _writeLock.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            await action(cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            _writeLock.Release();
        }
    }

    private async Task SendEventsAsync(CancellationToken cancellationToken)
    {
        // Watches of the same keys share a batch, so they can share one response object. A completed write no longer references its message.
        (WatchBatch? Batch, WatchResponse? Response, int Bytes) cachedResponse = default;
        memoryLimiter.TryRead(_watches, out WatchNews? nextNotification);
        for (int count = 1; nextNotification is { } notification; count++)
        {
            // Check the permission after reading, so that an event written after the permission was revoked is never sent.
            ServerWatchState state = _statesByWatchId[notification.Id];
            string? denialReason = state.PermissionChecker.GetDenialReason();
            if (denialReason is not null)
                _watches.Remove(notification.Id);
            // Read one ahead, because the last write must flush.
            nextNotification = null;
            bool isLastInPass = count == NotificationsPerSendPassMax || !memoryLimiter.TryRead(_watches, out nextNotification);
            // Report progress before canceling. A client that logs in again resumes from its last progress, which for an idle watch may be compacted
            // by now.
            if (denialReason is not null && notification.Batch?.Events is [var firstEvent, ..])
            {
                await WriteAsync(
                    new() { Header = HeaderFor(firstEvent.Revision - 1), WatchId = notification.Id }, false, cancellationToken).ConfigureAwait(false);
            }
            if (denialReason is not null || notification.Batch is not { } batch)
            {
                await WriteAsync(EndWatch(notification, denialReason), isLastInPass, cancellationToken).ConfigureAwait(false);
                continue;
            }
            if (cachedResponse.Response is null || batch != cachedResponse.Batch)
            {
                WatchResponse response = ToResponse(batch);
                cachedResponse = (batch, response, response.CalculateSize());
            }
            cachedResponse.Response.WatchId = notification.Id;
            state.HadEventsSinceProgressReport = true;
            await (state.AcceptsFragments && cachedResponse.Bytes > fragmentBytesMax
                ? WriteFragmentsAsync(cachedResponse.Response, cancellationToken)
                : WriteAsync(cachedResponse.Response, cachedResponse.Bytes, isLastInPass, cancellationToken)).ConfigureAwait(false);
        }
        await SendDueProgressAsync(cancellationToken).ConfigureAwait(false);
    }

    private async Task CreateWatchAsync(WatchCreateRequest request, CancellationToken cancellationToken)
    {
        if (request.Key.IsEmpty)
            request.Key = SmallestKey;
        ResponseHeader header = headers.ForCurrentRevision();
        long id = request.WatchId == 0 ? NextFreeWatchId() : request.WatchId;
        WatchPermissionChecker permissionChecker = createPermissionChecker(request);
        string? rejectionReason = permissionChecker.GetDenialReason()
            ?? FindRequestError(request) ?? AddWatchOrGetError(id, request, permissionChecker, header.Revision + 1);
        WatchResponse response = rejectionReason is null
            ? new WatchResponse { Header = header, WatchId = id, Created = true }
            : new WatchResponse { Header = header, WatchId = -1, Created = true, Canceled = true, CancelReason = rejectionReason };
        await WriteAsync(response, forceFlush: true, cancellationToken).ConfigureAwait(false);
    }

    private string? FindRequestError(WatchCreateRequest request)
    {
        if (request.StartRevision < 0)
            return EtcdErrorStatus.Compacted.Detail;
        bool isUnbounded = request.RangeEnd.Length == 1 && request.RangeEnd[0] == 0;
        if (!request.RangeEnd.IsEmpty && !isUnbounded && request.Key.Span.SequenceCompareTo(request.RangeEnd.Span) >= 0)
            return "mvcc: watcher range is empty";
        return request.WatchId != 0 && _statesByWatchId.ContainsKey(request.WatchId)
            ? "mvcc: duplicate watch ID provided on the WatchStream"
            : null;
    }

    private string? AddWatchOrGetError(long id, WatchCreateRequest request, WatchPermissionChecker permissionChecker, long nextRevision)
    {
        WatchOptions options = new()
        {
            FromRevision = request.StartRevision == 0 ? nextRevision : request.StartRevision,
            IncludePrevious = request.PrevKv,
            BatchBytesMax = memoryLimiter.BatchBytesMax,
            ExcludePuts = request.Filters.Contains(WatchCreateRequest.Types.FilterType.Noput),
            ExcludeDeletes = request.Filters.Contains(WatchCreateRequest.Types.FilterType.Nodelete),
        };
        try
        {
            _watches.Add(id, EtcdMessageConverter.Range(request.Key, request.RangeEnd), options);
        }
        catch (InvalidRequestException e)
        {
            return e.Message;
        }
        _statesByWatchId.Add(id, new ServerWatchState(request, permissionChecker));
        return null;
    }

    private long NextFreeWatchId()
    {
        while (_statesByWatchId.ContainsKey(_nextWatchId))
            _nextWatchId++;
        return _nextWatchId++;
    }

    private async Task CancelWatchAsync(long id, CancellationToken cancellationToken)
    {
        if (!_statesByWatchId.Remove(id))
            return;
        _watches.Remove(id);
        await WriteAsync(
            new WatchResponse { Header = headers.ForCurrentRevision(), WatchId = id, Canceled = true }, forceFlush: true, cancellationToken)
            .ConfigureAwait(false);
    }

    private Task ScheduleProgressReportAsync(bool isForWholeStream, CancellationToken cancellationToken)
    {
        _isStreamProgressDue |= isForWholeStream && _statesByWatchId.Count > 0;
        _isPerWatchProgressDue |= !isForWholeStream;
        return SendDueProgressAsync(cancellationToken);
    }

    // As in etcd, progress is reported only after all watches have caught up.
    private async Task SendDueProgressAsync(CancellationToken cancellationToken)
    {
        if ((!_isStreamProgressDue && !_isPerWatchProgressDue) || !_watches.TryGetProgress(out long revision))
            return;
        List<long> watchIds = _isStreamProgressDue ? [AllWatchesId] : [];
        foreach ((long id, ServerWatchState state) in _isPerWatchProgressDue ? _statesByWatchId : [])
        {
            if (state is { WantsProgressNotifications: true, HadEventsSinceProgressReport: false })
                watchIds.Add(id);
            state.HadEventsSinceProgressReport = false;
        }
        _isStreamProgressDue = _isPerWatchProgressDue = false;
        foreach (long id in watchIds)
        {
            await WriteAsync(
                new WatchResponse { Header = HeaderFor(revision), WatchId = id }, id == watchIds[^1], cancellationToken).ConfigureAwait(false);
        }
    }

    private WatchResponse EndWatch(WatchNews notification, string? denialReason)
    {
        _statesByWatchId.Remove(notification.Id);
        if (denialReason is not null)
            return new WatchResponse
            {
                Header = headers.ForCurrentRevision(),
                WatchId = notification.Id,
                Canceled = true,
                CancelReason = denialReason,
            };
        // etcd sends no revision in this header.
        return new WatchResponse
        {
            Header = headers.ForRevision(0),
            WatchId = notification.Id,
            Canceled = true,
            CompactRevision = notification.Ended!.CompactedRevision,
        };
    }

    private WatchResponse ToResponse(WatchBatch batch)
    {
        WatchResponse response = new() { Header = HeaderFor(batch.Revision) };
        foreach (WatchEvent change in batch.Events)
            response.Events.Add(EtcdMessageConverter.ToWireEvent(change));
        return response;
    }

    private async Task WriteFragmentsAsync(WatchResponse response, CancellationToken cancellationToken)
    {
        WatchResponse fragment = new() { Header = response.Header, WatchId = response.WatchId };
        int bytesInFragment = 0;
        foreach (Event change in response.Events)
        {
            int eventBytes = change.CalculateSize();
            if (fragment.Events.Count > 0 && bytesInFragment + eventBytes > fragmentBytesMax)
            {
                fragment.Fragment = true;
                await WriteAsync(fragment, bytesInFragment, forceFlush: true, cancellationToken).ConfigureAwait(false);
                (fragment, bytesInFragment) = (new WatchResponse { Header = response.Header, WatchId = response.WatchId }, 0);
            }
            fragment.Events.Add(change);
            bytesInFragment += eventBytes;
        }
        await WriteAsync(fragment, bytesInFragment, forceFlush: true, cancellationToken).ConfigureAwait(false);
    }

    // Cached, because many watches report the same revision.
    private ResponseHeader HeaderFor(long revision) =>
        _cachedHeader?.Revision == revision ? _cachedHeader : _cachedHeader = headers.ForRevision(revision);

    private Task WriteAsync(WatchResponse response, bool forceFlush, CancellationToken cancellationToken) =>
        WriteAsync(response, response.CalculateSize(), forceFlush, cancellationToken);

    // Only a write that flushes can block, so only that write needs the cancellation token.
    private Task WriteAsync(WatchResponse response, int bytes, bool forceFlush, CancellationToken cancellationToken)
    {
        _unflushedBytes += bytes;
        bool shouldFlush = forceFlush || _unflushedBytes > UnflushedBytesMax;
        responses.WriteOptions = shouldFlush ? WriteOptions.Default : BufferedWriteOptions;
        _unflushedBytes = shouldFlush ? 0 : _unflushedBytes;
        return responses.WriteAsync(response, shouldFlush ? cancellationToken : CancellationToken.None);
    }
}
