using System.Threading.Channels;
using Grpc.Core;
using RaftKv.Client.Connections;
using RaftKv.Etcd.Wire;
using RaftKv.Node.Threads;

namespace RaftKv.Client.Writing;

/// <summary>Carries the small writes of all callers to one endpoint, those that wait at the same time in one message.</summary>
internal sealed class WriteStream
{
    /// <summary>The largest write that is taken.</summary>
    public const int WriteBytesMax = 16 * 1024;

    /// <summary>How large the answers must be that the client accepts: the results of many writes come as one.</summary>
    public const int AnswerBytesMin = 1024 * 1024;

    // What a write takes in a message beside itself, with its number, at most.
    private const int FramingBytes = 24;

    // Callers bound it: each has a place in the session, and an endpoint that takes nothing is not asked.
    // The sender wakes on the caller's thread, and immediately moves to the scheduler.
    private readonly Channel<StreamedWrite> _waiting = Channel.CreateUnbounded<StreamedWrite>(new() { AllowSynchronousContinuations = true });
    private readonly Scheduler _scheduler;
    private readonly Dictionary<long, StreamedWrite> _sent = [];
    private readonly Lock _lock = new();
    private readonly int _timeoutMs;
    private volatile bool _isClosed;

    /// <summary>Begins a stream.</summary>
    /// <param name="at">The endpoint.</param>
    /// <param name="headers">Who writes.</param>
    /// <param name="timeout">How long a write is waited for at most.</param>
    /// <param name="scheduler">Runs the stream.</param>
    /// <param name="stopping">Cancelled when the client is closed.</param>
    public WriteStream(Connection at, Metadata headers, TimeSpan timeout, Scheduler scheduler, CancellationToken stopping)
    {
        Headers = headers;
        _scheduler = scheduler;
        _timeoutMs = (int)Math.Clamp(timeout.TotalMilliseconds, 1, int.MaxValue);
        // The stream outlives the caller who happens to begin it, and is no part of his trace.
        scheduler.Post(() => _ = RunAsync(at, stopping));
    }

    public Metadata Headers { get; }

    /// <summary>Whether it takes no more writes.</summary>
    public bool IsClosed => _isClosed;

    /// <summary>Queues a write; false when the stream is closed.</summary>
    public bool TrySend(StreamedWrite write) => _waiting.Writer.TryWrite(write);

    /// <summary>Takes no more writes. The stream ends when those that it has are answered.</summary>
    public void Close()
    {
        _isClosed = true;
        _waiting.Writer.TryComplete();
    }

    private async Task RunAsync(Connection at, CancellationToken stopping)
    {
        Status ended = new(StatusCode.Unavailable, "The server has ended the call.");
        Task sending = Task.CompletedTask;
        try
        {
            using AsyncDuplexStreamingCall<WriteBatch, ResultBatch> call = at.Writes.Stream(Headers, cancellationToken: stopping);
            // Nothing is sent before the server has taken the stream, so its refusal leaves no write in doubt.
            if (await call.ResponseStream.MoveNext(CancellationToken.None).ConfigureAwait(false))
            {
                sending = SendAsync(call.RequestStream);
                while (await call.ResponseStream.MoveNext(CancellationToken.None).ConfigureAwait(false))
                    Deliver(call.ResponseStream.Current);
            }
        }
        catch (Exception e)
        {
            // A broken stream does not always come with a status. Every waiting caller is told.
            ended = (e as RpcException)?.Status ?? new Status(StatusCode.Unavailable, e.Message, e);
        }
        Close();
        while (_waiting.Reader.TryRead(out StreamedWrite? unsent))
            unsent.Lose(ended);
        // What the sender meets is the end of the call, which the reader was told too.
        await sending.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        foreach (StreamedWrite unanswered in _sent.Values)
            unanswered.Lose(ended);
    }

    private async Task SendAsync(IClientStreamWriter<WriteBatch> requests)
    {
        WriteBatch batch = new() { TimeoutMs = _timeoutMs };
        long lastId = 0;
        while (await _waiting.Reader.WaitToReadAsync().ConfigureAwait(false))
        {
            // Callers who were answered together write again together: let the others come.
            await new SchedulerYield(_scheduler);
            Fill(batch, ref lastId);
            if (batch.Writes.Count > 0)
                await requests.WriteAsync(batch).ConfigureAwait(false);
            batch.Writes.Clear();
        }
        await requests.CompleteAsync().ConfigureAwait(false);
    }

    private void Fill(WriteBatch batch, ref long lastId)
    {
        lock (_lock)
        {
            // There is always room for one more of the largest.
            for (int room = SessionWrites.BatchBytesMax - WriteBytesMax - (2 * FramingBytes);
                room >= 0 && batch.Writes.Count < SessionWrites.BatchWritesMax && _waiting.Reader.TryRead(out StreamedWrite? next);)
            {
                if (!next.TryTake())
                    continue;
                next.Write.Id = ++lastId;
                _sent.Add(lastId, next);
                batch.Writes.Add(next.Write);
                room -= next.Bytes + FramingBytes;
            }
        }
    }

    private void Deliver(ResultBatch batch)
    {
        lock (_lock)
        {
            foreach (SessionResult result in batch.Results)
            {
                if (_sent.Remove(result.Id, out StreamedWrite? write))
                    write.Complete(result);
            }
        }
    }
}
