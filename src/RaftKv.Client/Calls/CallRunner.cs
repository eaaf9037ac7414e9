using Grpc.Core;
using RaftKv.Client.Connections;
using RaftKv.Client.Telemetry;

namespace RaftKv.Client.Calls;

/// <summary>
/// Runs requests, with retries and failover until the deadline where that is safe. A failure reports whether the request may have been applied.
/// </summary>
/// <param name="connections">The endpoints.</param>
/// <param name="login">The client's credentials.</param>
/// <param name="timeout">How long a request may take.</param>
/// <param name="time">The client's clock.</param>
/// <param name="metrics">The client's metrics.</param>
/// <param name="stopping">Canceled when the client is closed, which closes all connections.</param>
internal sealed class CallRunner(
    ConnectionSet connections, Login login, TimeSpan timeout, TimeProvider time, ClientMetrics metrics, CancellationToken stopping)
{
    private const int RenewalsMax = 3;

    private readonly Deadlines _deadlines = new(time);

    // No attempt starts after this much of the timeout. The deadline would interrupt such an attempt, and leave its outcome unknown.
    private readonly TimeSpan _lastStart = timeout * 0.95;

    /// <summary>Sends a request, and retries it as its kind allows.</summary>
    /// <param name="kind">Determines whether the request may be retried.</param>
    /// <param name="send">Makes one attempt.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="RpcException">
    /// The requested revision is unavailable: <see cref="Failures.IsCompacted"/> or <see cref="Failures.IsFuture"/>.
    /// </exception>
    public ValueTask<T> RunAsync<T>(CallKind kind, Func<Attempt, Task<T>> send, CancellationToken cancellationToken) =>
        RunAsync(kind, send, only: null, cancellationToken);

    /// <inheritdoc cref="RunAsync{T}(CallKind, Func{Attempt, Task{T}}, CancellationToken)"/>
    /// <param name="kind">Determines whether the request may be retried.</param>
    /// <param name="send">Makes one attempt.</param>
    /// <param name="only">The only endpoint to use, or null for any.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public ValueTask<T> RunAsync<T>(CallKind kind, Func<Attempt, Task<T>> send, Connection? only, CancellationToken cancellationToken) =>
        RunAsync(kind, send, only, time.GetTimestamp(), cancellationToken);

    /// <inheritdoc cref="RunAsync{T}(CallKind, Func{Attempt, Task{T}}, CancellationToken)"/>
    /// <param name="kind">Determines whether the request may be retried.</param>
    /// <param name="send">Makes one attempt.</param>
    /// <param name="only">The only endpoint to use, or null for any.</param>
    /// <param name="since">The timestamp from which the timeout runs.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async ValueTask<T> RunAsync<T>(
        CallKind kind, Func<Attempt, Task<T>> send, Connection? only, long since, CancellationToken cancellationToken)
    {
        bool mayHaveHappened = false;
        int renewals = 0;
        for (int count = 1; ; count++)
        {
            cancellationToken.ThrowIfCancellationRequested();
            Connection at = only ?? connections.Next();
            Login.Headers headers = login.Present;
            using Deadlines.Deadline ending = _deadlines.Begin(TimeFor(kind, since), cancellationToken);
            RpcException failed;
            try
            {
                if (stopping.IsCancellationRequested)
                    throw Stopped(mayHaveHappened, null);
                if (!at.IsReached && kind != CallKind.Renewal)
                    await at.ReachAsync(only is null ? connections.Patience : timeout, ending.Token).ConfigureAwait(false);
                if (login.IsDue)
                    headers = await login.GetAsync(at, ending.Token).ConfigureAwait(false);
                CallOptions options = new(kind == CallKind.LocalRead ? headers.Anywhere : headers.WithLeader, cancellationToken: ending.Token);
                T answer = await send(new Attempt(at, options, mayHaveHappened)).ConfigureAwait(false);
                at.Wake();
                metrics.Ended(time, since);
                return answer;
            }
            catch (RpcException e)
            {
                failed = e;
            }
            catch (Exception e) when (e is IOException or HttpRequestException || (e is OperationCanceledException && login.IsDue))
            {
                // A broken stream does not always come with a status.
                failed = new RpcException(new Status(StatusCode.Unavailable, e.Message, e));
            }
            catch (ObjectDisposedException closed) when (stopping.IsCancellationRequested)
            {
                throw Stopped(mayHaveHappened, closed);
            }
            cancellationToken.ThrowIfCancellationRequested();
            if (Failures.IsCompacted(failed) || Failures.IsFuture(failed))
                throw failed;
            // Report an invalid request only if no earlier attempt may have been applied. Another member, with other limits, may have accepted one.
            if (!mayHaveHappened && Failures.InvalidRequest(failed) is { } invalid)
                throw invalid;
            Verdict verdict = Failures.Judge(failed);
            if (kind < CallKind.Repeatable || failed is UnsentException)
                verdict = verdict with { Outcome = WriteOutcome.NotApplied };
            mayHaveHappened = verdict.LeavesDoubt(mayHaveHappened);
            if (stopping.IsCancellationRequested)
                throw Stopped(mayHaveHappened, failed);
            metrics.Failed(at.Address, verdict.Error);
            if (verdict.Error is RaftKvError.Timeout or RaftKvError.Stopped or RaftKvError.NoLeader)
                at.Rest(Reason(failed));
            if (verdict.Retry == Retry.WithToken && login.HasUser && renewals++ < RenewalsMax
                && await TryRenewAsync(headers, at, mayHaveHappened, ending.Token).ConfigureAwait(false))
                continue;
            TimeSpan pause = connections.PauseAfter(count);
            if (!MayRepeat(kind, verdict, count, mayHaveHappened) || time.GetElapsedTime(since) + pause >= _lastStart)
            {
                RaftKvException failure = Failure(at, failed, verdict, mayHaveHappened);
                metrics.Ended(time, since, failure.Outcome);
                throw failure;
            }
            await PauseAsync(pause, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Whether it is too late to retry a request that began at the given timestamp.</summary>
    public bool IsOver(long since) => time.GetElapsedTime(since) >= _lastStart;

    private async Task PauseAsync(TimeSpan pause, CancellationToken cancellationToken)
    {
        if (pause == TimeSpan.Zero)
            return;
        using CancellationTokenSource ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, stopping);
        await Task.Delay(pause, time, ending.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    // A retryable request gets half of the remaining time, so that it can fail over if the endpoint hangs.
    private TimeSpan TimeFor(CallKind kind, long since)
    {
        TimeSpan left = timeout - time.GetElapsedTime(since);
        TimeSpan share = kind != CallKind.Write && connections.Count > 1 ? left / 2 : left;
        return share > TimeSpan.FromMilliseconds(1) ? share : TimeSpan.FromMilliseconds(1);
    }

    private bool MayRepeat(CallKind kind, Verdict verdict, int count, bool mayHaveHappened) => (kind != CallKind.Write || !mayHaveHappened)
        && (verdict.Retry == Retry.Later || (verdict.Retry == Retry.Elsewhere && count < connections.Count));

    // If logging in fails permanently, the request fails with that error.
    private async Task<bool> TryRenewAsync(Login.Headers refused, Connection at, bool mayHaveHappened, CancellationToken cancellationToken)
    {
        try
        {
            await login.RenewAsync(refused, at, cancellationToken).ConfigureAwait(false);
            return true;
        }
        catch (RpcException failed) when (Failures.Judge(failed).Retry != Retry.Never)
        {
            return true;
        }
        catch (RpcException failed)
        {
            throw Failure(at, failed, Failures.Judge(failed), mayHaveHappened);
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }

    /// <summary>Creates the exception for the caller, which includes the endpoint and the reason.</summary>
    public static RaftKvException Failure(Connection at, RpcException failed, Verdict verdict, bool mayHaveHappened)
    {
        WriteOutcome outcome = verdict.OutcomeFor(mayHaveHappened);
        string fate = outcome == WriteOutcome.Unknown ? " The write may have happened." : "";
        string advice = failed.StatusCode == StatusCode.Cancelled ? " If the cluster is overloaded, send fewer concurrent requests or raise "
            + "RequestTimeout." : "";
        string reason = Reason(failed);
        string fullStop = fate.Length > 0 && !reason.EndsWith('.') ? "." : "";
        return new RaftKvException($"{at.Address}: {reason}{fullStop}{fate}{advice}", outcome, inner: failed) { Error = verdict.Error };
    }

    /// <summary>Describes why an attempt failed, using the server's message if there is one.</summary>
    public static string Reason(RpcException failed) => failed.StatusCode == StatusCode.Cancelled ? "The server did not respond before the deadline."
        : failed.Status.DebugException is { } cause ? Innermost(cause).Message
        : failed.Status.Detail;

    private static RaftKvException Stopped(bool mayHaveHappened, Exception? inner) =>
        new("The client was closed.", mayHaveHappened ? WriteOutcome.Unknown : WriteOutcome.NotApplied, inner: inner) { Error = RaftKvError.Stopped };

    private static Exception Innermost(Exception cause) => cause.InnerException is { } inner ? Innermost(inner) : cause;
}
