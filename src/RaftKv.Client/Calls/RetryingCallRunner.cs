using Grpc.Core;
using RaftKv.Client.Connections;
using RaftKv.Client.Telemetry;
using RaftKv.Node.Limits;

namespace RaftKv.Client.Calls;

/// <summary>
/// Runs requests, with retries and failover until the deadline where that is safe. A failure reports whether the request may have been applied.
/// </summary>
/// <param name="balancer">The endpoints.</param>
/// <param name="authenticator">The client's credentials.</param>
/// <param name="requestTimeout">How long a request may take.</param>
/// <param name="time">The client's clock.</param>
/// <param name="metrics">The client's metrics.</param>
/// <param name="clientClosedToken">Canceled when the client is closed, which closes all connections.</param>
internal sealed class RetryingCallRunner(
    EndpointBalancer balancer, ClientAuthenticator authenticator, TimeSpan requestTimeout, TimeProvider time, ClientMetrics metrics,
    CancellationToken clientClosedToken)
{
    private const int TokenRenewalsMax = 3;

    private readonly TimeoutTokenSourcePool _timeoutPool = new(time);

    // No attempt starts after this much of the timeout. The deadline would interrupt such an attempt, and leave its outcome unknown.
    private readonly TimeSpan _retryWindow = requestTimeout * 0.95;

    // A busy server needs longer than an idle one, so the retries of an admitted call end earlier.
    private readonly TimeSpan _busyRetryWindow = requestTimeout * 0.8;

    public OutageDetector Outages { get; } = new(balancer);

    /// <summary>Sends a request, and retries it as its kind allows.</summary>
    /// <param name="kind">Determines whether the request may be retried.</param>
    /// <param name="send">Makes one attempt.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="RpcException">
    /// The requested revision is unavailable: <see cref="RpcErrorClassifier.IsCompacted"/> or <see cref="RpcErrorClassifier.IsFutureRevision"/>.
    /// </exception>
    public ValueTask<T> RunAsync<T>(CallRetryKind kind, Func<CallAttempt, Task<T>> send, CancellationToken cancellationToken) =>
        RunAsync(kind, send, pinnedEndpoint: null, cancellationToken);

    /// <inheritdoc cref="RunAsync{T}(CallRetryKind, Func{CallAttempt, Task{T}}, CancellationToken)"/>
    /// <param name="kind">Determines whether the request may be retried.</param>
    /// <param name="send">Makes one attempt.</param>
    /// <param name="pinnedEndpoint">The only endpoint to use, or null for any.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public ValueTask<T> RunAsync<T>(
        CallRetryKind kind, Func<CallAttempt, Task<T>> send, EndpointConnection? pinnedEndpoint, CancellationToken cancellationToken) =>
        RunAsync(kind, send, pinnedEndpoint, time.GetTimestamp(), cancellationToken);

    /// <inheritdoc cref="RunAsync{T}(CallRetryKind, Func{CallAttempt, Task{T}}, CancellationToken)"/>
    /// <param name="kind">Determines whether the request may be retried.</param>
    /// <param name="send">Makes one attempt.</param>
    /// <param name="pinnedEndpoint">The only endpoint to use, or null for any.</param>
    /// <param name="startedAt">The timestamp from which the timeout runs.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public ValueTask<T> RunAsync<T>(
        CallRetryKind kind, Func<CallAttempt, Task<T>> send, EndpointConnection? pinnedEndpoint, long startedAt, CancellationToken cancellationToken)
        => RunAsync(kind, send, pinnedEndpoint, startedAt, ticket: null, cancellationToken);

    /// <summary>Sends an admitted request. Its deadline includes its wait, and its latency adjusts the window.</summary>
    public ValueTask<T> RunAsync<T>(CallRetryKind kind, Func<CallAttempt, Task<T>> send, AdmittedCall call) =>
        RunAsync(kind, send, pinnedEndpoint: null, call.Ticket.StartedAt, call.Ticket, call.CallerToken);

    /// <summary>Whether it is too late to retry a request that began at the given timestamp.</summary>
    public bool IsPastRetryWindow(long startedAt) => time.GetElapsedTime(startedAt) >= _retryWindow;

    private async ValueTask<T> RunAsync<T>(
        CallRetryKind kind, Func<CallAttempt, Task<T>> send, EndpointConnection? pinnedEndpoint, long startedAt, AdmissionTicket? ticket,
        CancellationToken cancellationToken)
    {
        long queuedUntil = ticket is null ? startedAt : BeginAdmittedCall(startedAt);
        // The time to connect or to fail over says nothing about the cluster's load.
        bool showsLoad = true;
        bool mayHaveBeenApplied = false;
        int tokenRenewals = 0;
        for (int attempts = 1; ; attempts++)
        {
            cancellationToken.ThrowIfCancellationRequested();
            long attemptStartedAt = attempts == 1 ? queuedUntil : time.GetTimestamp();
            EndpointConnection connection = pinnedEndpoint ?? balancer.NextConnection();
            ClientAuthenticator.AuthHeaders headers = authenticator.CurrentHeaders;
            TimeSpan timeout = AttemptTimeout(kind, startedAt, queuedUntil);
            using TimeoutTokenSourcePool.PooledTimeout deadline = _timeoutPool.StartTimeout(timeout, cancellationToken);
            RpcException error;
            try
            {
                if (clientClosedToken.IsCancellationRequested)
                    throw CreateClientClosedError(mayHaveBeenApplied, null);
                TimeSpan connectTimeout = pinnedEndpoint is null ? balancer.ProbeTimeout : requestTimeout;
                showsLoad &= connection.IsConnected || kind == CallRetryKind.LeaseRenewal;
                if (!connection.IsConnected && kind != CallRetryKind.LeaseRenewal)
                    await connection.EnsureConnectedAsync(connectTimeout, deadline.Token).ConfigureAwait(false);
                bool needsLeader = kind != CallRetryKind.LocalRead;
                headers = await authenticator.LogInIfNeededAsync(connection, needsLeader, deadline.Token).ConfigureAwait(false);
                CallOptions options = new(needsLeader ? headers.LeaderRequiredMetadata : headers.LeaderOptionalMetadata, null, deadline.Token);
                T response = await send(new CallAttempt(connection, options, mayHaveBeenApplied) { StartedAt = attemptStartedAt, Timeout = timeout })
                    .ConfigureAwait(false);
                RecordSuccess(connection, kind, startedAt, attemptStartedAt);
                ticket?.HasResponse = showsLoad;
                return response;
            }
            catch (Exception e) when (e is RpcException or IOException or HttpRequestException)
            {
                // A broken stream does not always come with a status.
                error = e as RpcException ?? new RpcException(new Status(StatusCode.Unavailable, e.Message, e));
            }
            catch (ObjectDisposedException disposedError) when (clientClosedToken.IsCancellationRequested)
            {
                throw CreateClientClosedError(mayHaveBeenApplied, disposedError);
            }
            cancellationToken.ThrowIfCancellationRequested();
            RetryDecision decision = RpcErrorClassifier.Classify(error);
            ticket?.HasResponse = showsLoad && IsServed(error, decision);
            if (RpcErrorClassifier.IsCompacted(error) || RpcErrorClassifier.IsFutureRevision(error))
                throw error;
            // Report an invalid request only if no earlier attempt may have been applied. Another member, with other limits, may have accepted one.
            if (!mayHaveBeenApplied && RpcErrorClassifier.AsInvalidRequest(error) is { } invalidRequestError)
                throw invalidRequestError;
            if (kind < CallRetryKind.RetryableWrite || error is UnsentException)
                decision = decision with { Outcome = WriteOutcome.NotApplied };
            mayHaveBeenApplied = decision.LeavesOutcomeUnknown(mayHaveBeenApplied);
            if (clientClosedToken.IsCancellationRequested)
                throw CreateClientClosedError(mayHaveBeenApplied, error);
            showsLoad &= RecordFailedAttempt(connection, error, decision, attemptStartedAt);
            if (decision.RetryMode == RetryMode.WithNewToken && MayRenewToken(error, tokenRenewals++, startedAt)
                && await TryRenewTokenAsync(headers, connection, mayHaveBeenApplied, deadline.Token).ConfigureAwait(false))
                continue;
            TimeSpan retryDelay = balancer.RetryDelay(attempts);
            bool wasRefused = ticket is not null && decision.Error == RaftKvError.Busy && !mayHaveBeenApplied;
            TimeSpan retryWindow = wasRefused ? _busyRetryWindow : _retryWindow;
            if (!MayRetry(kind, decision, attempts, mayHaveBeenApplied) || time.GetElapsedTime(startedAt) + retryDelay >= retryWindow)
                throw RecordFailedRequest(CreateException(connection, error, decision, mayHaveBeenApplied), startedAt);
            await DelayBeforeRetryAsync(retryDelay, cancellationToken).ConfigureAwait(false);
            queuedUntil = wasRefused ? time.GetTimestamp() : queuedUntil;
        }
    }

    // An error such as a missing lease shows the cluster's speed as well as a success does.
    private static bool IsServed(RpcException error, RetryDecision decision) =>
        error is not UnsentException
        && decision.Error is not (RaftKvError.Busy or RaftKvError.Timeout or RaftKvError.Stopped or RaftKvError.NoLeader);

    // Returns the current timestamp. The call's earlier steps may have used up its time.
    private long BeginAdmittedCall(long startedAt)
    {
        long now = time.GetTimestamp();
        if (time.GetElapsedTime(startedAt, now) >= _retryWindow && !clientClosedToken.IsCancellationRequested)
            throw RecordFailedRequest(Outages.FindOutage() ?? Outages.CreateTimeoutError(), startedAt);
        Outages.RecordAttempt();
        return now;
    }

    private RaftKvException RecordFailedRequest(RaftKvException failure, long startedAt)
    {
        metrics.RecordRequest(time, startedAt, failure.Outcome);
        return failure;
    }

    // Returns whether the endpoint works.
    private bool RecordFailedAttempt(EndpointConnection connection, RpcException error, RetryDecision decision, long attemptStartedAt)
    {
        metrics.RecordFailedAttempt(connection.Address, decision.Error);
        if (decision.Error is RaftKvError.Timeout or RaftKvError.Stopped or RaftKvError.NoLeader)
        {
            connection.StartBackoff(DescribeFailure(error), attemptStartedAt);
            Outages.RecordFailure(connection, error, decision.Error);
            return false;
        }
        Outages.RecordResponse();
        return true;
    }

    private void RecordSuccess(EndpointConnection connection, CallRetryKind kind, long startedAt, long attemptStartedAt)
    {
        connection.ResetBackoff();
        // A member that is cut off still serves local reads.
        if (kind != CallRetryKind.LocalRead)
        {
            connection.RecordProgress(attemptStartedAt);
            Outages.RecordResponse();
        }
        metrics.RecordRequest(time, startedAt);
    }

    // Every change of any user or role outdates all JWTs. That says nothing about this user, so only the deadline limits those renewals.
    private bool MayRenewToken(RpcException error, int renewals, long startedAt) =>
        authenticator.HasUser && (renewals < TokenRenewalsMax || (RpcErrorClassifier.IsAuthRevisionOld(error) && !IsPastRetryWindow(startedAt)));

    private async Task DelayBeforeRetryAsync(TimeSpan retryDelay, CancellationToken cancellationToken)
    {
        if (retryDelay == TimeSpan.Zero)
            return;
        using CancellationTokenSource linkedSource = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, clientClosedToken);
        // A canceled Task.Delay would continue on the thread pool, which the simulator cannot follow.
        await Task.Delay(retryDelay, time, CancellationToken.None).WaitAsync(linkedSource.Token)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    // A retryable request gets half of the remaining time, so that it can fail over if the endpoint hangs. Time in a queue does not shorten
    // that half. Otherwise a loaded endpoint would seem to hang, and resending would add to its load.
    private TimeSpan AttemptTimeout(CallRetryKind kind, long startedAt, long queuedUntil)
    {
        TimeSpan remaining = requestTimeout - time.GetElapsedTime(startedAt);
        TimeSpan half = (remaining + time.GetElapsedTime(startedAt, queuedUntil)) / 2;
        TimeSpan attemptTimeout = kind != CallRetryKind.Write && balancer.Count > 1 && half < remaining ? half : remaining;
        return attemptTimeout > TimeSpan.FromMilliseconds(1) ? attemptTimeout : TimeSpan.FromMilliseconds(1);
    }

    private bool MayRetry(CallRetryKind kind, RetryDecision decision, int attempts, bool mayHaveBeenApplied) =>
        (kind != CallRetryKind.Write || !mayHaveBeenApplied)
        && (decision.RetryMode == RetryMode.Later || (decision.RetryMode == RetryMode.OnAnotherMember && attempts < balancer.Count));

    // If logging in fails permanently, the request fails with that error.
    private async Task<bool> TryRenewTokenAsync(
        ClientAuthenticator.AuthHeaders rejectedHeaders, EndpointConnection connection, bool mayHaveBeenApplied, CancellationToken cancellationToken)
    {
        try
        {
            await authenticator.RenewTokenAsync(rejectedHeaders, connection, cancellationToken).ConfigureAwait(false);
            return true;
        }
        catch (RpcException error) when (RpcErrorClassifier.Classify(error).RetryMode != RetryMode.Never)
        {
            return true;
        }
        catch (RpcException error)
        {
            throw CreateException(connection, error, RpcErrorClassifier.Classify(error), mayHaveBeenApplied);
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }

    /// <summary>Creates the exception for the caller, which includes the endpoint and the reason.</summary>
    public static RaftKvException CreateException(EndpointConnection connection, RpcException error, RetryDecision decision, bool mayHaveBeenApplied)
    {
        WriteOutcome outcome = decision.GetFinalOutcome(mayHaveBeenApplied);
        string outcomeNote = outcome == WriteOutcome.Unknown ? " The write may have happened." : "";
        string advice = error.StatusCode == StatusCode.Cancelled ? " If the cluster is overloaded, send fewer concurrent requests or raise "
            + "RequestTimeout." : "";
        string reason = DescribeFailure(error);
        string trailingPeriod = outcomeNote.Length > 0 && !reason.EndsWith('.') ? "." : "";
        return new RaftKvException($"{connection.Address}: {reason}{trailingPeriod}{outcomeNote}{advice}", outcome, inner: error)
        {
            Error = decision.Error,
            // A web server that is being disposed fails its last calls with a status that gives no reason.
            IsServerFailure = RpcErrorClassifier.Classify(error)
                is { Error: RaftKvError.Stopped } or { Error: RaftKvError.Unspecified, Outcome: WriteOutcome.Unknown },
        };
    }

    /// <summary>Describes why an attempt failed, using the server's message if there is one.</summary>
    public static string DescribeFailure(RpcException error) => error.StatusCode == StatusCode.Cancelled
        ? "The server did not respond before the deadline."
        : error.Status.DebugException is { } cause ? Innermost(cause).Message
        : error.Status.Detail;

    private static RaftKvException CreateClientClosedError(bool mayHaveBeenApplied, Exception? inner) =>
        new("The client was closed.", mayHaveBeenApplied ? WriteOutcome.Unknown : WriteOutcome.NotApplied, inner: inner)
        {
            Error = RaftKvError.Stopped,
        };

    private static Exception Innermost(Exception cause) => cause.InnerException is { } inner ? Innermost(inner) : cause;
}
