using System.Threading.Channels;
using RaftKv.Client.Messages;
using RaftKv.Etcd.Wire;
using RaftKv.Watch;

namespace RaftKv.Client.Watching;

/// <summary>
/// One watch, for as long as its consumer wants it. It knows the next revision that he lacks, and so outlives any stream. The hub's lock guards all
/// but what the consumer reads.
/// </summary>
internal sealed class RemoteWatch(KeyRange range, WatchOptions options, long next, int bufferBytes)
{
    private readonly Interval _interval = Interval.Of(range);
    private readonly List<WatchEvent> _part = [];

    // Bounded by its bytes: the server is told to stop when there are too many.
    private readonly Channel<(WatchBatch Batch, long Bytes)> _ready =
        Channel.CreateUnbounded<(WatchBatch, long)>(new UnboundedChannelOptions { SingleReader = true });

    private long _readyBytes;
    private int _isPaused;

    /// <summary>The first revision that the consumer has not been given.</summary>
    public long Next { get; private set; } = next;

    /// <summary>What the present stream calls it; 0 when no server knows of it.</summary>
    public long Id { get; set; }

    /// <summary>Whether the consumer lags so far behind that no more is to come for now.</summary>
    public bool IsFull => Volatile.Read(ref _readyBytes) > bufferBytes;

    /// <summary>Whether no server is asked until the consumer has caught up.</summary>
    public bool IsPaused => Volatile.Read(ref _isPaused) != 0;

    /// <summary>What a server is asked for.</summary>
    public WatchCreateRequest Request(long id)
    {
        // What came of a revision that was not complete comes again.
        _part.Clear();
        WatchCreateRequest request = new()
        {
            Key = _interval.Key,
            RangeEnd = _interval.End,
            StartRevision = Next,
            WatchId = id,
            PrevKv = options.IncludePrevious,
            Fragment = true,
            // So that a quiet watch, too, is resumed from where it is, and not from what may be compacted by then.
            ProgressNotify = true,
        };
        if (options.ExcludePuts)
            request.Filters.Add(WatchCreateRequest.Types.FilterType.Noput);
        if (options.ExcludeDeletes)
            request.Filters.Add(WatchCreateRequest.Types.FilterType.Nodelete);
        return request;
    }

    /// <summary>Takes what a server tells: changes, or without any how far it has come.</summary>
    public void Receive(WatchResponse response)
    {
        if (response.Events.Count == 0)
        {
            if (response.Header.Revision < Next || _part.Count > 0)
                return;
            if (options.ReportsProgress)
                Deliver([], response.Header.Revision, 0);
            Next = response.Header.Revision + 1;
            return;
        }
        foreach (Event change in response.Events)
        {
            if (change.Kv.ModRevision >= Next)
                _part.Add(Answers.Event(change));
        }
        if (_part.Count > 0)
            DeliverWhole(isLastWhole: !response.Fragment);
    }

    /// <summary>Ends it; the consumer gets what is ready first.</summary>
    public void End(Exception reason) => _ready.Writer.TryComplete(reason);

    /// <summary>Notes that no server is asked until the consumer has caught up.</summary>
    /// <returns>False if he has meanwhile, and may not have seen the note.</returns>
    public bool Pause()
    {
        Interlocked.Exchange(ref _isPaused, 1);
        return Interlocked.Read(ref _readyBytes) > 0 || !TryResume();
    }

    /// <summary>Whether it was paused, and is not any more.</summary>
    public bool TryResume() => IsPaused && Interlocked.Exchange(ref _isPaused, 0) != 0;

    /// <summary>The next batch. Called by the consumer alone.</summary>
    /// <param name="resume">Asks a server to go on.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async ValueTask<WatchBatch> ReadAsync(Action<RemoteWatch> resume, CancellationToken cancellationToken)
    {
        while (true)
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (_ready.Reader.TryRead(out (WatchBatch Batch, long Bytes) next))
            {
                Interlocked.Add(ref _readyBytes, -next.Bytes);
                return next.Batch;
            }
            if (TryResume())
                resume(this);
            await _ready.Reader.WaitToReadAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    // Revisions stay whole; of fragments the last one may be incomplete.
    private void DeliverWhole(bool isLastWhole)
    {
        int from = 0;
        long bytes = 0;
        for (int at = 0; at < _part.Count; at++)
        {
            bytes += Size(_part[at]);
            bool isLast = at + 1 == _part.Count;
            bool isWhole = isLast ? isLastWhole : _part[at + 1].Revision != _part[at].Revision;
            if (!isWhole || (!isLast && bytes < options.BatchBytesMax))
                continue;
            Deliver(_part.GetRange(from, at + 1 - from), _part[at].Revision, bytes);
            (from, bytes) = (at + 1, 0);
        }
        _part.RemoveRange(0, from);
    }

    private void Deliver(List<WatchEvent> events, long revision, long bytes)
    {
        // So that a batch without changes counts too.
        bytes++;
        Interlocked.Add(ref _readyBytes, bytes);
        _ready.Writer.TryWrite((new WatchBatch { Revision = revision, Events = events }, bytes));
        Next = revision + 1;
    }

    private static long Size(WatchEvent change) => change.Key.Length + (change.Current?.Value.Length ?? 0) + (change.Previous?.Value.Length ?? 0);
}
