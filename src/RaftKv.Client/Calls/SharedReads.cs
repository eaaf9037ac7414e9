using RaftKv.Etcd.Wire;
using RaftKv.Node.Threads;

namespace RaftKv.Client.Calls;

/// <summary>Batches concurrent linearizable single-key reads into shared requests.</summary>
/// <remarks>
/// There is no timer. While few requests are in flight, a read is sent alone and immediately. Otherwise it waits for the next batch. A batch is
/// always sent after its reads began, so they stay linearizable. If a batch is rejected, each read is retried alone, because the error may concern
/// only one of them.
/// </remarks>
/// <param name="calls">Sends the requests.</param>
/// <param name="time">The client's clock.</param>
internal sealed class SharedReads(CallRunner calls, TimeProvider time)
{
    /// <summary>The number of requests in flight at which reads begin to be batched.</summary>
    /// <remarks>With a value of 1, a hundred concurrent callers are served a third slower. With a thousand callers, it makes no difference.</remarks>
    public const int RequestsMax = 4;

    // The servers' default limit for the operations in a transaction.
    private const int TogetherMax = 128;

    // The target size of a batch's response. Large values gain nothing from batching.
    private const int AnswerBytes = 1024 * 1024;

    // After this time without progress, another request starts, so that a hung endpoint does not block all reads.
    private static readonly TimeSpan Patience = TimeSpan.FromMilliseconds(100);

    private readonly Scheduler _scheduler = Scheduler.Of(time);
    private readonly Lock _lock = new();
    private readonly Queue<WaitingRead> _waiting = [];
    private int _underWay;
    private long _lastMove;
    private int _togetherMax = TogetherMax;
    private int _valueBytes;

    /// <summary>
    /// Whether a read may be batched. Serializable reads need no leader, and reads at a revision can fail, so both are sent individually.
    /// </summary>
    public static bool MayShare(RangeRequest request) => request is { Serializable: false, Revision: 0, RangeEnd.IsEmpty: true };

    /// <summary>Reads one key.</summary>
    /// <param name="request">The request, which must satisfy <see cref="MayShare"/>.</param>
    /// <param name="cancellationToken">Cancels only this read, not its batch.</param>
    public async ValueTask<RangeResponse> ReadAsync(RangeRequest request, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        long since = time.GetTimestamp();
        if (Wait(request, since) is { } waiting)
        {
            RangeResponse? shared;
            using (cancellationToken.UnsafeRegister(static (read, token) => ((WaitingRead)read!).Cancel(token), waiting))
                shared = await waiting.Task.ConfigureAwait(false);
            return shared ?? await AskAloneAsync(request, since, cancellationToken).ConfigureAwait(false);
        }
        try
        {
            return await AskAloneAsync(request, since, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            End();
        }
    }

    // Queues the read. Returns null instead if the read should be sent immediately, and counts it as in flight.
    private WaitingRead? Wait(RangeRequest request, long since)
    {
        WaitingRead waiting;
        lock (_lock)
        {
            bool isStuck = IsStuck(since);
            if (_underWay < RequestsMax || _togetherMax == 0)
            {
                _underWay++;
                _lastMove = since;
                return null;
            }
            waiting = new WaitingRead(request, since, _scheduler);
            _waiting.Enqueue(waiting);
            if (!isStuck)
                return waiting;
            _underWay++;
            _lastMove = since;
        }
        Begin();
        return waiting;
    }

    private void End()
    {
        if (!IsLast())
            Begin();
    }

    // Runs the batch on the scheduler, so that it does not use the thread or the execution context of the caller that triggered it.
    private void Begin() => _scheduler.Post(() => _ = AskAsync());

    private async Task AskAsync()
    {
        do
        {
            if (Next() is { Count: > 0 } reads)
                await AskTogetherAsync(reads).ConfigureAwait(false);
        }
        while (!IsLast());
    }

    // Called when a request ends. Returns true, and releases the request's slot, if no batch should follow it.
    private bool IsLast()
    {
        lock (_lock)
        {
            long now = time.GetTimestamp();
            // More requests than the limit means that an extra one was started during a stall. It has taken over this request's slot.
            bool isReplaced = _underWay > RequestsMax && !IsStuck(now);
            _lastMove = now;
            if (_waiting.Count > 0 && !isReplaced)
                return false;
            _underWay--;
            return true;
        }
    }

    private List<WaitingRead> Next()
    {
        lock (_lock)
        {
            int countMax = Math.Clamp(AnswerBytes / Math.Max(1, _valueBytes), 1, Math.Max(1, _togetherMax));
            List<WaitingRead> next = [];
            while (next.Count < countMax && _waiting.TryDequeue(out WaitingRead? read))
            {
                if (!read.Task.IsCompleted)
                    next.Add(read);
            }
            return next;
        }
    }

    private bool IsStuck(long now) => time.GetElapsedTime(_lastMove, now) > Patience;

    private async Task AskTogetherAsync(List<WaitingRead> reads)
    {
        TxnRequest request = new();
        foreach (WaitingRead read in reads)
            request.Success.Add(new RequestOp { RequestRange = read.Request });
        try
        {
            TxnResponse answer = await calls.RunAsync(
                CallKind.Read, attempt => attempt.At.Keys.TxnAsync(request, attempt.Options).ResponseAsync, only: null, reads[0].Since,
                CancellationToken.None).ConfigureAwait(false);
            long valueBytes = 0;
            using OwnThread.Scope completing = _scheduler.Enter();
            for (int at = 0; at < reads.Count; at++)
            {
                RangeResponse found = answer.Responses[at].ResponseRange;
                found.Header = answer.Header;
                valueBytes += found.Kvs.Count == 0 ? 0 : found.Kvs[0].Value.Length;
                reads[at].TrySetResult(found);
            }
            Volatile.Write(ref _valueBytes, (int)(valueBytes / reads.Count));
        }
        catch (Exception refused)
        {
            Learn(refused, reads.Count);
            using OwnThread.Scope completing = _scheduler.Enter();
            foreach (WaitingRead read in reads)
            {
                if (refused is RaftKvException { Error: RaftKvError.Timeout or RaftKvError.NoLeader or RaftKvError.Busy } && calls.IsOver(read.Since))
                    read.TrySetException(refused);
                else
                    read.TrySetResult(null);
            }
        }
    }

    private void Learn(Exception refused, int count)
    {
        if (refused is InvalidRequestException { Error: RequestError.TooManyOperations })
        {
            lock (_lock)
                _togetherMax = Math.Min(_togetherMax, count / 2);
        }
        else if (refused is RaftKvException { Error: RaftKvError.AnswerTooLarge })
        {
            Volatile.Write(ref _valueBytes, AnswerBytes);
        }
    }

    private ValueTask<RangeResponse> AskAloneAsync(RangeRequest request, long since, CancellationToken cancellationToken) => calls.RunAsync(
        CallKind.Read, attempt => attempt.At.Keys.RangeAsync(request, attempt.Options).ResponseAsync, only: null, since, cancellationToken);

    /// <summary>A read that waits for a batch. A null result means that it must be retried alone.</summary>
    private sealed class WaitingRead(RangeRequest request, long since, Scheduler scheduler) : TaskCompletionSource<RangeResponse?>
    {
        public RangeRequest Request => request;

        public long Since => since;

        public void Cancel(CancellationToken cancellationToken)
        {
            using (scheduler.Enter())
                TrySetCanceled(cancellationToken);
        }
    }
}
