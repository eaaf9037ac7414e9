using Google.Protobuf;
using Grpc.Core;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Members;
using RaftKv.Etcd.Wire;
using RaftKv.Watch;

namespace RaftKv.Etcd.Watching;

/// <summary>
/// One client's stream with all its watches. Nothing is queued for it: the next changes are read once the connection has taken the last ones.
/// </summary>
/// <param name="store">The store.</param>
/// <param name="headers">Makes headers.</param>
/// <param name="responses">What the client reads.</param>
/// <param name="memory">Has room for large changes.</param>
/// <param name="fragmentBytes">From this size on a response is split for a watch that takes fragments.</param>
/// <param name="judge">Why the client may not have a watch, in words; null when it may.</param>
internal sealed class WatchStream(
    KeyValueStore store, Headers headers, IServerStreamWriter<WatchResponse> responses, WatchMemory memory, int fragmentBytes,
    Func<WatchCreateRequest, string?> judge) : IDisposable
{
    // So much is written before the connection has to take it.
    private const int UnsentBytesMax = 64 * 1024;

    // Then requests get their turn, though there may always be something to tell.
    private const int NewsPerTurn = 1024;

    private const long AllWatches = -1;

    private static readonly TimeSpan Moment = TimeSpan.FromMilliseconds(100);
    private static readonly ByteString FirstKey = ByteString.CopyFrom(0);
    private static readonly WriteOptions Unsent = new(WriteFlags.BufferHint);

    private readonly WatchSet _watches = store.OpenWatches();

    // Whoever has the turn writes, and uses what follows.
    private readonly SemaphoreSlim _turn = new(1);
    private readonly Dictionary<long, WatchTraits> _traits = [];
    private ResponseHeader? _header;
    private int _unsentBytes;
    private long _nextId;
    private bool _isAskedForProgress;
    private bool _isReportDue;

    // Since when there has always been something to send; 0 while there is nothing.
    private long _behindSince;

    /// <summary>How many watches it has, and whether it has been behind for more than a moment. For any thread.</summary>
    public (int Watches, bool IsSlow) Look() =>
        (_traits.Count, Volatile.Read(ref _behindSince) is not 0 and var since && TimeProvider.System.GetElapsedTime(since) > Moment);

    /// <summary>Tells the changes of all watches until the client goes.</summary>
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

    /// <summary>Does what the client asks for.</summary>
    public Task HandleAsync(WatchRequest request, CancellationToken cancellationToken) => TakeTurnAsync(
        token => request.RequestUnionCase switch
        {
            WatchRequest.RequestUnionOneofCase.CreateRequest => CreateAsync(request.CreateRequest, token),
            WatchRequest.RequestUnionOneofCase.CancelRequest => CancelAsync(request.CancelRequest.WatchId, token),
            WatchRequest.RequestUnionOneofCase.ProgressRequest => ReportAsync(isAsked: true, token),
            _ => Task.CompletedTask,
        },
        cancellationToken);

    /// <summary>Tells the watches that asked for it, and to which nothing was sent since the last time, how far they have come.</summary>
    public Task ReportEachAsync(CancellationToken cancellationToken) =>
        TakeTurnAsync(token => ReportAsync(isAsked: false, token), cancellationToken);

    /// <summary>Tells how far all watches have come, as if the client had asked.</summary>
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
        // Watches of the same keys get the same batch. A write is done with its message when it ends, so one message serves them all.
        (WatchBatch? Batch, WatchResponse? Response, int Bytes) told = default;
        memory.TryRead(_watches, out WatchNews? next);
        for (int count = 1; next is { } news; count++)
        {
            // The last one sends all.
            next = null;
            bool isLast = count == NewsPerTurn || !memory.TryRead(_watches, out next);
            if (news.Batch is not { } batch)
            {
                await WriteAsync(End(news), isLast, cancellationToken).ConfigureAwait(false);
                continue;
            }
            if (told.Response is null || batch != told.Batch)
            {
                WatchResponse response = Response(batch);
                told = (batch, response, response.CalculateSize());
            }
            told.Response.WatchId = news.Id;
            WatchTraits traits = _traits[news.Id];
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
        string? refusal = Refuse(request) ?? Add(id, request, header.Revision + 1);
        WatchResponse answer = refusal is null
            ? new WatchResponse { Header = header, WatchId = id, Created = true }
            : new WatchResponse { Header = header, WatchId = -1, Created = true, Canceled = true, CancelReason = refusal };
        await WriteAsync(answer, isLast: true, cancellationToken).ConfigureAwait(false);
    }

    private string? Refuse(WatchCreateRequest request)
    {
        if (judge(request) is { } denied)
            return denied;
        if (request.StartRevision < 0)
            return EtcdStatus.Compacted.Detail;
        bool isOpen = request.RangeEnd.Length == 1 && request.RangeEnd[0] == 0;
        if (!request.RangeEnd.IsEmpty && !isOpen && request.Key.Span.SequenceCompareTo(request.RangeEnd.Span) >= 0)
            return "mvcc: watcher range is empty";
        return request.WatchId != 0 && _traits.ContainsKey(request.WatchId)
            ? "mvcc: duplicate watch ID provided on the WatchStream"
            : null;
    }

    private string? Add(long id, WatchCreateRequest request, long next)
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
        _traits.Add(id, new WatchTraits(request));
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

    // As in etcd nothing is said while a watch still lacks something, but after that.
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

    private WatchResponse End(WatchNews news)
    {
        _traits.Remove(news.Id);
        // Without a revision, as etcd tells it.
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

    // Many watches are told of the same revision.
    private ResponseHeader Header(long revision) => _header?.Revision == revision ? _header : _header = headers.At(revision);

    private Task WriteAsync(WatchResponse response, bool isLast, CancellationToken cancellationToken) =>
        WriteAsync(response, response.CalculateSize(), isLast, cancellationToken);

    // Only what has to be taken by the connection can take long.
    private Task WriteAsync(WatchResponse response, int bytes, bool isLast, CancellationToken cancellationToken)
    {
        _unsentBytes += bytes;
        bool sends = isLast || _unsentBytes > UnsentBytesMax;
        responses.WriteOptions = sends ? WriteOptions.Default : Unsent;
        _unsentBytes = sends ? 0 : _unsentBytes;
        return responses.WriteAsync(response, sends ? cancellationToken : CancellationToken.None);
    }
}
