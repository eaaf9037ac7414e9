using System.Diagnostics;
using System.Threading.Channels;
using Grpc.Core;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Memory;
using RaftKv.Etcd.Wire;

namespace RaftKv.Etcd.Services;

/// <summary>One client's stream of writes: begins each as it comes, and sends the results that are there together.</summary>
/// <param name="requests">The client's messages.</param>
/// <param name="responses">Those to the client.</param>
/// <param name="context">The stream's call.</param>
/// <param name="memory">The memory for requests. Nothing more is read while a message waits for it.</param>
/// <param name="time">The clock.</param>
/// <param name="run">Runs a write, with its deadline.</param>
internal sealed class WriteStream(
    IAsyncStreamReader<WriteBatch> requests, IServerStreamWriter<ResultBatch> responses, ServerCallContext context, MemoryPool memory,
    TimeProvider time, Func<SessionWrite, DateTime, CancellationToken, Task<SessionResult>> run) : IDisposable
{
    private const int UnansweredMax = 4096;

    // A write is there as bytes, as a message, as a command and on its way to the leader, beside the objects that wait for it.
    private const int Copies = 12;
    private const int WriteBytes = 1024;

    private static readonly Status Unfit = new(
        StatusCode.InvalidArgument,
        $"raftkv: a message has at most {SessionWrites.BatchWritesMax} writes and {SessionWrites.BatchBytesMax} bytes, and asks for no pairs");

    // Bounded by the window, which is given back as results leave: a client that takes none is read no further.
    private readonly Channel<SessionResult> _results = Channel.CreateUnbounded<SessionResult>(new UnboundedChannelOptions { SingleReader = true });
    private readonly SemaphoreSlim _window = new(UnansweredMax);

    // Messages whose writes run, and one more while the stream is read.
    private int _running = 1;

    /// <summary>Serves the stream until the client has no more to send, or the token says so. What was begun is answered in both cases.</summary>
    public async Task ServeAsync(CancellationToken ending)
    {
        // The writes are no parts of the trace of a stream that lasts for days.
        Activity.Current = null;
        await responses.WriteAsync(new ResultBatch(), CancellationToken.None).ConfigureAwait(false);
        Task sending = SendAsync();
        try
        {
            while (await requests.MoveNext(ending).ConfigureAwait(false))
                await BeginAsync(requests.Current, ending).ConfigureAwait(false);
        }
        finally
        {
            Leave();
            // Writes look at the call's headers, which are another call's once this one has ended.
            await sending.ConfigureAwait(false);
        }
    }

    public void Dispose() => _window.Dispose();

    private static SessionResult Failure(SessionWrite write, RpcException failed) =>
        new() { Id = write.Id, Failure = new WriteFailure { Code = (int)failed.StatusCode, Message = failed.Status.Detail } };

    private async Task BeginAsync(WriteBatch batch, CancellationToken ending)
    {
        int bytes = batch.CalculateSize();
        if (batch.Writes.Count > SessionWrites.BatchWritesMax || bytes > SessionWrites.BatchBytesMax || batch.TimeoutMs < 0
            || !batch.Writes.All(SessionWrites.HasSmallAnswer))
        {
            throw Unfit.Error();
        }
        for (int taken = 0; taken < batch.Writes.Count; taken++)
            await _window.WaitAsync(ending).ConfigureAwait(false);
        TimeSpan? timeout = batch.TimeoutMs == 0 ? null : TimeSpan.FromMilliseconds(batch.TimeoutMs);
        long cost = ((long)Copies * bytes) + (WriteBytes * batch.Writes.Count);
        Reservation? held = null;
        try
        {
            // A small write by itself does not wait behind large requests, as in a call of its own.
            if (cost > CallMemory.SmallBytes || Volatile.Read(ref _running) > 1)
                held = await memory.ReserveAsync(cost, CallMemory.Patience(timeout), ending).ConfigureAwait(false);
        }
        catch (RpcException refused)
        {
            foreach (SessionWrite write in batch.Writes)
                _results.Writer.TryWrite(Failure(write, refused));
            return;
        }
        Interlocked.Increment(ref _running);
        _ = RunAsync(batch, timeout, held);
    }

    private async Task RunAsync(WriteBatch batch, TimeSpan? timeout, Reservation? held)
    {
        try
        {
            using CancellationTokenSource patience = new(timeout ?? Timeout.InfiniteTimeSpan, time);
            using CancellationTokenRegistration gone =
                context.CancellationToken.UnsafeRegister(static source => ((CancellationTokenSource)source!).Cancel(), patience);
            DateTime deadline = (time.GetUtcNow() + timeout)?.UtcDateTime ?? DateTime.MaxValue;
            Task[] writes = new Task[batch.Writes.Count];
            for (int at = 0; at < writes.Length; at++)
                writes[at] = AnswerAsync(batch.Writes[at], deadline, patience.Token);
            await Task.WhenAll(writes).ConfigureAwait(false);
        }
        finally
        {
            held?.Dispose();
            Leave();
        }
    }

    private async Task AnswerAsync(SessionWrite write, DateTime deadline, CancellationToken token)
    {
        try
        {
            _results.Writer.TryWrite(await run(write, deadline, token).ConfigureAwait(false));
        }
        catch (RpcException failed)
        {
            _results.Writer.TryWrite(Failure(write, failed));
        }
    }

    private void Leave()
    {
        if (Interlocked.Decrement(ref _running) == 0)
            _results.Writer.Complete();
    }

    // Ends only after the last write, also when the client has gone.
    private async Task SendAsync()
    {
        ResultBatch batch = new();
        Task sent = Task.CompletedTask;
        while (await _results.Reader.WaitToReadAsync(CancellationToken.None).ConfigureAwait(false))
        {
            // The writes of one flush end together: let the others come.
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            for (int bytes = 0; bytes < SessionWrites.BatchBytesMax && _results.Reader.TryRead(out SessionResult? result);)
            {
                batch.Results.Add(result);
                bytes += result.CalculateSize();
            }
            if (sent.IsCompletedSuccessfully)
                await (sent = WriteAsync(batch)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            _window.Release(batch.Results.Count);
            batch.Results.Clear();
        }
        await sent.ConfigureAwait(false);
    }

    private async Task WriteAsync(ResultBatch batch)
    {
        context.CancellationToken.ThrowIfCancellationRequested();
        await responses.WriteAsync(batch, CancellationToken.None).ConfigureAwait(false);
    }
}
