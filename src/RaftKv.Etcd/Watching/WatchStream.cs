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
/// <param name="memory">Reserves memory for large batches.</param>
/// <param name="fragmentBytes">The size above which a response is split, if its watch accepts fragments.</param>
/// <param name="permissionOf">Creates the permission check of a watch. A denied watch does not end its stream.</param>
internal sealed class WatchStream(
    KeyValueStore store, Headers headers, IServerStreamWriter<WatchResponse> responses, WatchMemory memory, int fragmentBytes,
    Func<WatchCreateRequest, WatchPermission> permissionOf) : IDisposable
{
    // Buffered responses are flushed when they exceed this size.
    private const int UnsentBytesMax = 64 * 1024;

    // Limits a turn, so that a steady flow of events cannot starve the client's requests.
    private const int NewsPerTurn = 1024;

    private const long AllWatches = -1;

    private static readonly TimeSpan Moment = TimeSpan.FromMilliseconds(100);
    private static readonly ByteString FirstKey = ByteString.CopyFrom(0);
    private static readonly WriteOptions Unsent = new(WriteFlags.BufferHint);

    private readonly WatchSet _watches = store.OpenWatches();

    // Guards writing to the stream, and the fields below.
    private readonly SemaphoreSlim _turn = new(1);
    private readonly Dictionary<long, WatchTraits> _traits = [];
    private ResponseHeader? _header;
    private int _unsentBytes;
    private long _nextId;
    private bool _isAskedForProgress;
    private bool _isReportDue;

    // The timestamp since which the stream has continuously had events to send, or 0 if it is idle.
    private long _behindSince;

    /// <summary>Returns the number of watches, and whether the stream has lagged for more than 100 ms. Thread-safe.</summary>
    public (int Watches, bool IsSlow) Look() =>
        (_traits.Count, Volatile.Read(ref _behindSince) is not 0 and var since && TimeProvider.System.GetElapsedTime(since) > Moment);

    /// <summary>Sends the events of all watches until the client disconnects.</summary>
    public async Task FollowAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            Task news = _watches.WaitAsync(cancellationToken);
            if (!news.IsCompleted)
                Volatile.Write(ref _behindSince, 0);
            await news.ConfigureAwait(false);
            if (_behindSince == 0)
                Volatile.Write(ref _behindSince, TimeProvider.System.GetTimestamp());
            await memory.BeginAsync(cancellationToken).ConfigureAwait(false);
            try
            {
                await TakeTurnAsync(TellNewsAsync, cancellationToken).ConfigureAwait(false);
            }
            finally
            {
                memory.End();
            }
        }
    }

    /// <summary>Handles a create, cancel or progress request.</summary>
    public Task HandleAsync(WatchRequest request, CancellationToken cancellationToken) => TakeTurnAsync(
        token => request.RequestUnionCase switch
        {
            WatchRequest.RequestUnionOneofCase.CreateRequest => CreateAsync(request.CreateRequest, token),
            WatchRequest.RequestUnionOneofCase.CancelRequest => CancelAsync(request.CancelRequest.WatchId, token),
            WatchRequest.RequestUnionOneofCase.ProgressRequest => ReportAsync(isAsked: true, token),
            _ => Task.CompletedTask,
        },
        cancellationToken);

    /// <summary>Sends a progress notification to each watch that requested them and has had no events since the last call.</summary>
    public Task ReportEachAsync(CancellationToken cancellationToken) =>
        TakeTurnAsync(token => ReportAsync(isAsked: false, token), cancellationToken);

    /// <summary>Sends one progress notification for all watches, as if the client had requested it.</summary>
    public Task ReportAllAsync(CancellationToken cancellationToken) =>
        TakeTurnAsync(token => ReportAsync(isAsked: true, token), cancellationToken);

    public void Dispose()
    {
        _watches.Dispose();
        _turn.Dispose();
    }

    private async Task TakeTurnAsync(Func<CancellationToken, Task> use, CancellationToken cancellationToken)
    {
        await _turn.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            await use(cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            _turn.Release();
        }
    }

    private async Task TellNewsAsync(CancellationToken cancellationToken)
    {
        // Watches of the same keys share a batch, so they can share one response object. A completed write no longer references its message.
        (WatchBatch? Batch, WatchResponse? Response, int Bytes) told = default;
        memory.TryRead(_watches, out WatchNews? next);
        for (int count = 1; next is { } news; count++)
        {
            // The check follows the read, so no event that was written after a permission was withdrawn is sent.
            WatchTraits traits = _traits[news.Id];
            string? denial = traits.Permission.FindDenial();
            if (denial is not null)
                _watches.Remove(news.Id);
            // Read one ahead, because the last write must flush.
            next = null;
            bool isLast = count == NewsPerTurn || !memory.TryRead(_watches, out next);
            // A client that logs in again resumes from its last progress. Without this one, an idle watch might resume from a compacted revision.
            if (denial is not null && news.Batch?.Events is [var first, ..])
                await WriteAsync(new() { Header = Header(first.Revision - 1), WatchId = news.Id }, false, cancellationToken).ConfigureAwait(false);
            if (denial is not null || news.Batch is not { } batch)
            {
                await WriteAsync(End(news, denial), isLast, cancellationToken).ConfigureAwait(false);
                continue;
            }
            if (told.Response is null || batch != told.Batch)
            {
                WatchResponse response = Response(batch);
                told = (batch, response, response.CalculateSize());
            }
            told.Response.WatchId = news.Id;
            traits.WasServed = true;
            await (traits.TakesFragments && told.Bytes > fragmentBytes
                ? WriteFragmentsAsync(told.Response, cancellationToken)
                : WriteAsync(told.Response, told.Bytes, isLast, cancellationToken)).ConfigureAwait(false);
        }
        await TellProgressAsync(cancellationToken).ConfigureAwait(false);
    }

    private async Task CreateAsync(WatchCreateRequest request, CancellationToken cancellationToken)
    {
        if (request.Key.IsEmpty)
            request.Key = FirstKey;
        ResponseHeader header = headers.Now();
        long id = request.WatchId == 0 ? DrawId() : request.WatchId;
        WatchPermission permission = permissionOf(request);
        string? refusal = permission.FindDenial() ?? Refuse(request) ?? Add(id, request, permission, header.Revision + 1);
        WatchResponse answer = refusal is null
            ? new WatchResponse { Header = header, WatchId = id, Created = true }
            : new WatchResponse { Header = header, WatchId = -1, Created = true, Canceled = true, CancelReason = refusal };
        await WriteAsync(answer, isLast: true, cancellationToken).ConfigureAwait(false);
    }

    private string? Refuse(WatchCreateRequest request)
    {
        if (request.StartRevision < 0)
            return EtcdStatus.Compacted.Detail;
        bool isOpen = request.RangeEnd.Length == 1 && request.RangeEnd[0] == 0;
        if (!request.RangeEnd.IsEmpty && !isOpen && request.Key.Span.SequenceCompareTo(request.RangeEnd.Span) >= 0)
            return "mvcc: watcher range is empty";
        return request.WatchId != 0 && _traits.ContainsKey(request.WatchId)
            ? "mvcc: duplicate watch ID provided on the WatchStream"
            : null;
    }

    private string? Add(long id, WatchCreateRequest request, WatchPermission permission, long next)
    {
        WatchOptions options = new()
        {
            FromRevision = request.StartRevision == 0 ? next : request.StartRevision,
            IncludePrevious = request.PrevKv,
            BatchBytesMax = memory.BatchBytes,
            ExcludePuts = request.Filters.Contains(WatchCreateRequest.Types.FilterType.Noput),
            ExcludeDeletes = request.Filters.Contains(WatchCreateRequest.Types.FilterType.Nodelete),
        };
        try
        {
            _watches.Add(id, Conversions.Range(request.Key, request.RangeEnd), options);
        }
        catch (InvalidRequestException e)
        {
            return e.Message;
        }
        _traits.Add(id, new WatchTraits(request, permission));
        return null;
    }

    private long DrawId()
    {
        while (_traits.ContainsKey(_nextId))
            _nextId++;
        return _nextId++;
    }

    private async Task CancelAsync(long id, CancellationToken cancellationToken)
    {
        if (!_traits.Remove(id))
            return;
        _watches.Remove(id);
        await WriteAsync(new WatchResponse { Header = headers.Now(), WatchId = id, Canceled = true }, isLast: true, cancellationToken)
            .ConfigureAwait(false);
    }

    private Task ReportAsync(bool isAsked, CancellationToken cancellationToken)
    {
        _isAskedForProgress |= isAsked && _traits.Count > 0;
        _isReportDue |= !isAsked;
        return TellProgressAsync(cancellationToken);
    }

    // As in etcd, progress is reported only after all watches have caught up.
    private async Task TellProgressAsync(CancellationToken cancellationToken)
    {
        if ((!_isAskedForProgress && !_isReportDue) || !_watches.TryGetProgress(out long revision))
            return;
        List<long> told = _isAskedForProgress ? [AllWatches] : [];
        foreach ((long id, WatchTraits traits) in _isReportDue ? _traits : [])
        {
            if (traits is { WantsProgress: true, WasServed: false })
                told.Add(id);
            traits.WasServed = false;
        }
        _isAskedForProgress = _isReportDue = false;
        foreach (long id in told)
            await WriteAsync(new WatchResponse { Header = Header(revision), WatchId = id }, id == told[^1], cancellationToken).ConfigureAwait(false);
    }

    private WatchResponse End(WatchNews news, string? denial)
    {
        _traits.Remove(news.Id);
        if (denial is not null)
            return new WatchResponse { Header = headers.Now(), WatchId = news.Id, Canceled = true, CancelReason = denial };
        // etcd sends no revision in this header.
        return new WatchResponse { Header = headers.At(0), WatchId = news.Id, Canceled = true, CompactRevision = news.Ended!.CompactedRevision };
    }

    private WatchResponse Response(WatchBatch batch)
    {
        WatchResponse response = new() { Header = Header(batch.Revision) };
        foreach (WatchEvent change in batch.Events)
            response.Events.Add(Conversions.Event(change));
        return response;
    }

    private async Task WriteFragmentsAsync(WatchResponse whole, CancellationToken cancellationToken)
    {
        WatchResponse part = new() { Header = whole.Header, WatchId = whole.WatchId };
        int bytes = 0;
        foreach (Event change in whole.Events)
        {
            int size = change.CalculateSize();
            if (part.Events.Count > 0 && bytes + size > fragmentBytes)
            {
                part.Fragment = true;
                await WriteAsync(part, bytes, isLast: true, cancellationToken).ConfigureAwait(false);
                (part, bytes) = (new WatchResponse { Header = whole.Header, WatchId = whole.WatchId }, 0);
            }
            part.Events.Add(change);
            bytes += size;
        }
        await WriteAsync(part, bytes, isLast: true, cancellationToken).ConfigureAwait(false);
    }

    // Cached, because many watches report the same revision.
    private ResponseHeader Header(long revision) => _header?.Revision == revision ? _header : _header = headers.At(revision);

    private Task WriteAsync(WatchResponse response, bool isLast, CancellationToken cancellationToken) =>
        WriteAsync(response, response.CalculateSize(), isLast, cancellationToken);

    // Only a write that flushes can block, so only that write needs the cancellation token.
    private Task WriteAsync(WatchResponse response, int bytes, bool isLast, CancellationToken cancellationToken)
    {
        _unsentBytes += bytes;
        bool sends = isLast || _unsentBytes > UnsentBytesMax;
        responses.WriteOptions = sends ? WriteOptions.Default : Unsent;
        _unsentBytes = sends ? 0 : _unsentBytes;
        return responses.WriteAsync(response, sends ? cancellationToken : CancellationToken.None);
    }
}
