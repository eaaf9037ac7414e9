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
    ConnectionSet connections, ClientLogin login, TimeSpan timeout, TimeProvider time, ClientMetrics metrics, CancellationToken stopping)
{
    private const int RenewalsMax = 3;

    private readonly DeadlinePool _deadlines = new(time);

    // No attempt starts after this much of the timeout. The deadline would interrupt such an attempt, and leave its outcome unknown.
    private readonly TimeSpan _retryCutoff = timeout * 0.95;

    /// <summary>Sends a request, and retries it as its kind allows.</summary>
    /// <param name="kind">Determines whether the request may be retried.</param>
    /// <param name="send">Makes one attempt.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="RpcException">
    /// The requested revision is unavailable: <see cref="RpcErrors.IsCompacted"/> or <see cref="RpcErrors.IsFutureRevision"/>.
    /// </exception>
    public ValueTask<T> RunAsync<T>(CallKind kind, Func<CallAttempt, Task<T>> send, CancellationToken cancellationToken) =>
        RunAsync(kind, send, endpoint: null, cancellationToken);

    /// <inheritdoc cref="RunAsync{T}(CallKind, Func{CallAttempt, Task{T}}, CancellationToken)"/>
    /// <param name="kind">Determines whether the request may be retried.</param>
    /// <param name="send">Makes one attempt.</param>
    /// <param name="endpoint">The only endpoint to use, or null for any.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public ValueTask<T> RunAsync<T>(
        CallKind kind, Func<CallAttempt, Task<T>> send, EndpointConnection? endpoint, CancellationToken cancellationToken) =>
        RunAsync(kind, send, endpoint, time.GetTimestamp(), cancellationToken);

    /// <inheritdoc cref="RunAsync{T}(CallKind, Func{CallAttempt, Task{T}}, CancellationToken)"/>
    /// <param name="kind">Determines whether the request may be retried.</param>
    /// <param name="send">Makes one attempt.</param>
    /// <param name="endpoint">The only endpoint to use, or null for any.</param>
    /// <param name="startedAt">The timestamp from which the timeout runs.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async ValueTask<T> RunAsync<T>(
        CallKind kind, Func<CallAttempt, Task<T>> send, EndpointConnection? endpoint, long startedAt, CancellationToken cancellationToken)
    {
        bool mayHaveHappened = false;
        int renewals = 0;
        for (int attempts = 1; ; attempts++)
        {
            cancellationToken.ThrowIfCancellationRequested();
            EndpointConnection connection = endpoint ?? connections.Next();
            ClientLogin.Headers headers = login.CurrentHeaders;
            using DeadlinePool.Deadline deadline = _deadlines.Begin(AttemptTimeout(kind, startedAt), cancellationToken);
            RpcException error;
            try
            {
                if (stopping.IsCancellationRequested)
                    throw ClosedError(mayHaveHappened, null);
                TimeSpan connectTimeout = endpoint is null ? connections.ProbeTimeout : timeout;
                if (!connection.IsConnected && kind != CallKind.Renewal)
                    await connection.EnsureConnectedAsync(connectTimeout, deadline.Token).ConfigureAwait(false);
                if (login.IsLoginRequired)
                    headers = await login.GetAsync(connection, deadline.Token).ConfigureAwait(false);
                CallOptions options = new(
                    kind == CallKind.LocalRead ? headers.LeaderOptional : headers.LeaderRequired, cancellationToken: deadline.Token);
                T response = await send(new CallAttempt(connection, options, mayHaveHappened)).ConfigureAwait(false);
                connection.ResetBackoff();
                metrics.RecordRequest(time, startedAt);
                return response;
            }
            catch (RpcException e)
            {
                error = e;
            }
            catch (Exception e) when (e is IOException or HttpRequestException || (e is OperationCanceledException && login.IsLoginRequired))
            {
                // A broken stream does not always come with a status.
                error = new RpcException(new Status(StatusCode.Unavailable, e.Message, e));
            }
            catch (ObjectDisposedException closed) when (stopping.IsCancellationRequested)
            {
                throw ClosedError(mayHaveHappened, closed);
            }
            cancellationToken.ThrowIfCancellationRequested();
            if (RpcErrors.IsCompacted(error) || RpcErrors.IsFutureRevision(error))
                throw error;
            // Report an invalid request only if no earlier attempt may have been applied. Another member, with other limits, may have accepted one.
            if (!mayHaveHappened && RpcErrors.InvalidRequest(error) is { } invalid)
                throw invalid;
            RetryDecision verdict = RpcErrors.Classify(error);
            if (kind < CallKind.Repeatable || error is UnsentException)
                verdict = verdict with { Outcome = WriteOutcome.NotApplied };
            mayHaveHappened = verdict.LeavesOutcomeUnknown(mayHaveHappened);
            if (stopping.IsCancellationRequested)
                throw ClosedError(mayHaveHappened, error);
            metrics.RecordFailure(connection.Address, verdict.Error);
            if (verdict.Error is RaftKvError.Timeout or RaftKvError.Stopped or RaftKvError.NoLeader)
                connection.StartBackoff(Reason(error));
            if (verdict.Retry == Retry.WithToken && login.HasUser && renewals++ < RenewalsMax
                && await TryRenewAsync(headers, connection, mayHaveHappened, deadline.Token).ConfigureAwait(false))
                continue;
            TimeSpan pause = connections.RetryDelay(attempts);
            if (!MayRetry(kind, verdict, attempts, mayHaveHappened) || time.GetElapsedTime(startedAt) + pause >= _retryCutoff)
            {
                RaftKvException failure = CreateException(connection, error, verdict, mayHaveHappened);
                metrics.RecordRequest(time, startedAt, failure.Outcome);
                throw failure;
            }
            await PauseAsync(pause, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Whether it is too late to retry a request that began at the given timestamp.</summary>
    public bool IsPastRetryCutoff(long startedAt) => time.GetElapsedTime(startedAt) >= _retryCutoff;

    private async Task PauseAsync(TimeSpan pause, CancellationToken cancellationToken)
    {
        if (pause == TimeSpan.Zero)
            return;
        using CancellationTokenSource linked = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, stopping);
        await Task.Delay(pause, time, linked.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    // A retryable request gets half of the remaining time, so that it can fail over if the endpoint hangs.
    private TimeSpan AttemptTimeout(CallKind kind, long startedAt)
    {
        TimeSpan remaining = timeout - time.GetElapsedTime(startedAt);
        TimeSpan share = kind != CallKind.Write && connections.Count > 1 ? remaining / 2 : remaining;
        return share > TimeSpan.FromMilliseconds(1) ? share : TimeSpan.FromMilliseconds(1);
    }

    private bool MayRetry(CallKind kind, RetryDecision verdict, int attempts, bool mayHaveHappened) => (kind != CallKind.Write || !mayHaveHappened)
        && (verdict.Retry == Retry.Later || (verdict.Retry == Retry.Elsewhere && attempts < connections.Count));

    // If logging in fails permanently, the request fails with that error.
    private async Task<bool> TryRenewAsync(
        ClientLogin.Headers rejectedHeaders, EndpointConnection connection, bool mayHaveHappened, CancellationToken cancellationToken)
    {
        try
        {
            await login.RenewAsync(rejectedHeaders, connection, cancellationToken).ConfigureAwait(false);
            return true;
        }
        catch (RpcException error) when (RpcErrors.Classify(error).Retry != Retry.Never)
        {
            return true;
        }
        catch (RpcException error)
        {
            throw CreateException(connection, error, RpcErrors.Classify(error), mayHaveHappened);
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }

    /// <summary>Creates the exception for the caller, which includes the endpoint and the reason.</summary>
    public static RaftKvException CreateException(EndpointConnection connection, RpcException error, RetryDecision verdict, bool mayHaveHappened)
    {
        WriteOutcome outcome = verdict.OutcomeFor(mayHaveHappened);
        string outcomeNote = outcome == WriteOutcome.Unknown ? " The write may have happened." : "";
        string advice = error.StatusCode == StatusCode.Cancelled ? " If the cluster is overloaded, send fewer concurrent requests or raise "
            + "RequestTimeout." : "";
        string reason = Reason(error);
        string fullStop = outcomeNote.Length > 0 && !reason.EndsWith('.') ? "." : "";
        return new RaftKvException($"{connection.Address}: {reason}{fullStop}{outcomeNote}{advice}", outcome, inner: error) { Error = verdict.Error };
    }

    /// <summary>Describes why an attempt failed, using the server's message if there is one.</summary>
    public static string Reason(RpcException error) => error.StatusCode == StatusCode.Cancelled ? "The server did not respond before the deadline."
        : error.Status.DebugException is { } cause ? Innermost(cause).Message
        : error.Status.Detail;

    private static RaftKvException ClosedError(bool mayHaveHappened, Exception? inner) =>
        new("The client was closed.", mayHaveHappened ? WriteOutcome.Unknown : WriteOutcome.NotApplied, inner: inner) { Error = RaftKvError.Stopped };

    private static Exception Innermost(Exception cause) => cause.InnerException is { } inner ? Innermost(inner) : cause;
}
