using System.Globalization;
using Grpc.Core;
using Microsoft.Extensions.Options;
using RaftKv.Audit;
using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Gateway;
using RaftKv.Etcd.Members;
using RaftKv.Etcd.Memory;
using RaftKv.Etcd.Telemetry;
using RaftKv.Etcd.Users;
using RaftKv.Housekeeping;

namespace RaftKv.Etcd.Calls;

/// <summary>
/// The pipeline for every gRPC and JSON call. It records metrics and the audit trail, checks admission and permissions, and translates
/// failures to etcd's errors.
/// </summary>
internal sealed class CallGate(
    KeyValueStore store, EtcdAlarmAdapter alarms, RequestAuthorizer authorizer, EtcdMetrics metrics, IOptions<EtcdApiOptions> options,
    TimeProvider time, AnonymousClientGuard anonymousGuard,
    MemberStartupService startup, CallAuditRecorder auditRecorder, GuardedLogger<CallGate> logger)
{
    /// <summary>The path prefix of the KV service.</summary>
    public const string KvServicePrefix = "/etcdserverpb.KV/";

    /// <summary>The path of the call that collects facts for <c>raftkv doctor</c>.</summary>
    public const string FactsMethodPath = "/raftkv.Facts/Collect";

    // Timers use a coarser clock, so they can cancel a call just before its deadline.
    private static readonly TimeSpan EarlyTimerTolerance = TimeSpan.FromMilliseconds(20);

    // The methods that etcd serves as reads. Without a leader they report a timeout, whereas a write reports that it never started.
    private static readonly string[] ReadOnlyMethodPaths =
        ["/etcdserverpb.KV/Range", "/etcdserverpb.KV/RangeStream", "/etcdserverpb.Cluster/MemberList"];

    private readonly LogThrottle _slowCallLogThrottle = new(time);
    private readonly LogThrottle _slowRequestLogThrottle = new(time);
    private readonly ConnectionCallLimiter _priorityWriteLimiter = new();

    /// <summary>Runs a unary call.</summary>
    /// <exception cref="RpcException">The call failed.</exception>
    public async Task<TResponse> RunAsync<TRequest, TResponse>(
        ServerCallContext context, TRequest request, Func<TRequest, ServerCallContext, Task<TResponse>> handler)
        where TRequest : class
    {
        // This is the hot path, so it duplicates RunStreamingCallAsync instead of calling it.
        RequestMemoryLimiter.MarkRequestReceived(context);
        using CallMetricsRecorder metricsRecorder = metrics.Calls.BeginCall(context);
        AuditEntry? auditEntry = null;
        try
        {
            await AdmitAsync(context).ConfigureAwait(false);
            metricsRecorder.RecordReceived(request);
            long startedAt = time.GetTimestamp();
            bool needsReadBarrier = ReadBarrierPolicy.IsNeeded(request, authorizer.IsAuthEnabled);
            if (needsReadBarrier)
                await store.ReadBarrierForKeysAsync(request, ReadBarrierPolicy.ListKeys, context.CancellationToken).ConfigureAwait(false);
            auditEntry = auditRecorder.CreateEntryUnlessExempt(context, request);
            await authorizer.AuthorizeAsync(context, request, hasPassedBarrier: needsReadBarrier).ConfigureAwait(false);
            // This modifies the request, so it follows the check. A denial is then audited as the client sent it.
            if (needsReadBarrier)
                ReadBarrierPolicy.MarkBarrierPassed(context, request);
            // A client's writes never count as releases. Those extend the reserve, so any client could then exceed the quota without limit.
            using ReservedSpaceAccessScope? reserveScope = UsesSpaceReserve(context, request) ? new(ReservedSpaceAccessReason.CleanupStep) : null;
            if (reserveScope is null)
                CheckStorageQuota(request);
            using ConnectionCallLimiter.Permit permit =
                reserveScope is not null || request is Wire.LeaseGrantRequest ? _priorityWriteLimiter.Enter(context) : default;
            if (MayWaitPastDeadline(context, request))
                new RemoteCallerDeadline(context.Deadline, time).ApplyToCurrentCall();
            TResponse response = await handler(request, context).ConfigureAwait(false);
            LogIfSlow(context, time.GetElapsedTime(startedAt));
            metricsRecorder.RecordSent(response);
            metricsRecorder.Code = StatusCode.OK;
            auditRecorder.RecordSuccess(auditEntry, response);
            return response;
        }
        catch (Exception e)
        {
            RpcException failure = await HandleFailureAsync(e, context, metricsRecorder).ConfigureAwait(false);
            auditRecorder.RecordFailure(auditEntry, context, request, failure.Status);
            throw failure;
        }
    }

    /// <summary>Runs a server-streaming call.</summary>
    /// <exception cref="RpcException">The call failed.</exception>
    public Task RunAsync<TRequest, TResponse>(
        ServerCallContext context, TRequest request, IServerStreamWriter<TResponse> responses,
        Func<TRequest, IServerStreamWriter<TResponse>, ServerCallContext, Task> handler)
        where TRequest : class =>
        RunStreamingCallAsync(context, request, async metricsRecorder =>
        {
            metricsRecorder.RecordReceived(request);
            object effectiveRequest = request;
            if (request is Wire.RangeRequest { Serializable: false } rangeRequest)
            {
                await store.ReadBarrierForKeysAsync(request, ReadBarrierPolicy.ListKeys, context.CancellationToken).ConfigureAwait(false);
                effectiveRequest = new Wire.RangeRequest(rangeRequest) { Serializable = true };
            }
            await authorizer.AuthorizeAsync(context, request).ConfigureAwait(false);
            AuthorizingStreamWriter<TResponse> writer = new(Wrap(responses, context, metricsRecorder), authorizer, context, request);
            await handler((TRequest)effectiveRequest, writer, context).ConfigureAwait(false);
        });

    /// <summary>Runs a bidirectional streaming call.</summary>
    /// <exception cref="RpcException">The call failed.</exception>
    public Task RunAsync<TRequest, TResponse>(
        ServerCallContext context, IAsyncStreamReader<TRequest> requests, IServerStreamWriter<TResponse> responses,
        Func<IAsyncStreamReader<TRequest>, IServerStreamWriter<TResponse>, ServerCallContext, Task> handler) =>
        RunStreamingCallAsync(
            context, request: null,
            metricsRecorder =>
                handler(new CountingStreamReader<TRequest>(requests, metricsRecorder), Wrap(responses, context, metricsRecorder), context));

    /// <summary>Whether the client requires the member to have a leader (etcd's <c>hasleader</c> header).</summary>
    public static bool ClientRequiresLeader(ServerCallContext context) => context.GetHeader("hasleader") == "true";

    private static CountingStreamWriter<T> Wrap<T>(IServerStreamWriter<T> responses, ServerCallContext context, CallMetricsRecorder recorder) =>
        new(context is JsonGatewayCallContext ? responses : new ResettingStreamWriter<T>(responses, context), recorder);

    private async Task RunStreamingCallAsync(ServerCallContext context, object? request, Func<CallMetricsRecorder, Task> handler)
    {
        RequestMemoryLimiter.MarkRequestReceived(context);
        using CallMetricsRecorder metricsRecorder = metrics.Calls.BeginCall(context);
        AuditEntry? auditEntry = null;
        try
        {
            await AdmitAsync(context).ConfigureAwait(false);
            auditEntry = auditRecorder.CreateEntryUnlessExempt(context, request);
            await handler(metricsRecorder).ConfigureAwait(false);
            metricsRecorder.Code = StatusCode.OK;
            auditRecorder.RecordSuccess(auditEntry);
        }
        catch (Exception e)
        {
            RpcException failure = await HandleFailureAsync(e, context, metricsRecorder).ConfigureAwait(false);
            auditRecorder.RecordFailure(auditEntry, context, request, failure.Status);
            throw failure;
        }
    }

    private Task AdmitAsync(ServerCallContext context)
    {
        // At the deadline, the gRPC library sends this status before it cancels the call. Reject a request that arrives between those two steps.
        if (context.Status.StatusCode == StatusCode.DeadlineExceeded)
            throw EtcdErrorStatus.DeadlineExceeded.ToException();
        if (ClientRequiresLeader(context) && store.Leader is null)
            throw EtcdErrorStatus.NoLeader.ToException();
        if (!authorizer.IsAuthEnabled && anonymousGuard.FindRefusal(context) is not null)
            return AdmitOnlyWithAuthenticationAsync(context);
        // The doctor's call does not wait, because operators need it most when no leader appears.
        return startup.MustCallsWaitForStartup && context.Method != FactsMethodPath
            ? startup.WaitUntilServingAsync(context.CancellationToken)
            : Task.CompletedTask;
    }

    private async Task AdmitOnlyWithAuthenticationAsync(ServerCallContext context)
    {
        // A member that lags may not know yet that authentication is enabled, and clients do not retry a denial.
        await store.ReadBarrierAsync(context.CancellationToken).ConfigureAwait(false);
        if (!authorizer.IsAuthEnabled)
            anonymousGuard.RejectIfDenied(context);
        await AdmitAsync(context).ConfigureAwait(false);
    }

    private bool MayWaitPastDeadline(ServerCallContext context, object request) =>
        request is Wire.PutRequest or Wire.TxnRequest or Wire.LeaseGrantRequest
        && context.Deadline != DateTime.MaxValue && RemoteCallerDeadline.IsNeeded(store.WriteQueues);

    private static bool UsesSpaceReserve(ServerCallContext context, object request) => context is SessionWriteCallContext { UsesSpaceReserve: true }
        || (request is Wire.LeaseGrantRequest && context.GetHeader(SessionWriteLimits.UseSpaceReserveHeaderName) == "true");

    // An oversized request skips the quota check, so that it fails as too large and raises no alarm.
    private void CheckStorageQuota(object request)
    {
        EtcdApiOptions apiOptions = options.Value;
        if (apiOptions.EnforcesQuota && QuotaCostEstimator.EstimateAddedBytes(request) is > 0 and var addedBytes
            && addedBytes >= apiOptions.QuotaBytes - store.Status.StoreBytesUsed
            && ((Google.Protobuf.IMessage)request).CalculateSize() <= apiOptions.RequestBytesMax)
            throw new RaftKvException("The request would exceed the quota.", WriteOutcome.NotApplied) { Error = RaftKvError.NoSpace };
    }

    private async ValueTask<RpcException> HandleFailureAsync(Exception error, ServerCallContext context, CallMetricsRecorder metricsRecorder)
    {
        // Raise the NoSpace alarm only for the quota, because it blocks all members until it is disarmed. One member's full disk recovers
        // automatically. A write with an unknown outcome was not rejected for the quota: it timed out, and only its retry found no space.
        if (error is RaftKvException
            { Error: RaftKvError.NoSpace, InnerException: not Storage.StorageFullException, Outcome: not WriteOutcome.Unknown })
            await alarms.RaiseNoSpaceAsync(context.CancellationToken).ConfigureAwait(false);
        RpcException rpcError = ToRpcException(error, context);
        metricsRecorder.Code = rpcError.StatusCode;
        return rpcError;
    }

    // Keys and values are never logged. Only KV calls count as slow requests, because others, such as Lock, block by design.
    private void LogIfSlow(ServerCallContext context, TimeSpan elapsed)
    {
        string method = context.Method;
        if (options.Value.SlowCallTime is { Ticks: > 0 } slowCallThreshold && elapsed >= slowCallThreshold
            && _slowCallLogThrottle.ShouldLog(out long suppressedCalls))
            ApiLog.SlowCall(logger, FormatMilliseconds(elapsed), context.Peer, method, suppressedCalls);
        TimeSpan slowRequestThreshold = options.Value.SlowRequestTime;
        if (elapsed < slowRequestThreshold || slowRequestThreshold <= TimeSpan.Zero || !method.StartsWith(KvServicePrefix, StringComparison.Ordinal))
            return;
        metrics.Calls.SlowRequests.Add();
        string prefix = method == ReadOnlyMethodPaths[0] ? "read-only range " : "";
        if (_slowRequestLogThrottle.ShouldLog(out long suppressedRequests))
            ApiLog.SlowRequest(logger, FormatMilliseconds(elapsed), FormatMilliseconds(slowRequestThreshold), prefix,
                method[KvServicePrefix.Length..], suppressedRequests);
    }

    private static string FormatMilliseconds(TimeSpan duration) =>
        string.Create(CultureInfo.InvariantCulture, $"{duration.TotalMilliseconds:0.###}ms");

    private RpcException ToRpcException(Exception error, ServerCallContext context)
    {
        if (error is OperationCanceledException && context.Deadline <= (time.GetUtcNow() + EarlyTimerTolerance).UtcDateTime)
            return EtcdErrorStatus.DeadlineExceeded.ToException();
        if (error is RpcException { StatusCode: StatusCode.Unimplemented, Status.Detail.Length: 0 })
            return EtcdErrorStatus.Unimplemented(context.Method);
        if (error is RaftKvException { Error: RaftKvError.Storage, Outcome: WriteOutcome.NotApplied }
            && store.Alarms.Current.Any(alarm => alarm.Kind == AlarmKind.Corrupt))
            return EtcdErrorStatus.Corrupt.ToException();
        if (EtcdErrorMapper.Translate(error, ReadOnlyMethodPaths.Contains(context.Method)) is { } status)
            return status.ToException();
        ApiLog.CallFailed(logger, context.Method, error);
        return new Status(StatusCode.Unknown, $"etcdserver: {error.Message}").ToException();
    }
}
