using System.Collections.Concurrent;
using System.Globalization;
using Grpc.Core;
using RaftKv.Calls;
using RaftKv.Client.Calls;
using RaftKv.Client.Connections;
using RaftKv.Client.Messages;
using RaftKv.Commands;
using RaftKv.Etcd.Wire;
using RaftKv.Node.Threads;

namespace RaftKv.Client.Writing;

/// <summary>
/// Sends puts, deletes and transactions. If the servers support sessions, a write takes a session slot and can be retried at any member, because the
/// store applies it only once. Otherwise it is sent as a plain etcd call, and is never retried if it may have arrived.
/// </summary>
internal sealed class ClientWriter(
    RetryingCallRunner callRunner, ClientAdmission admission, TimeSpan timeout, int responseBytesMax, TimeProvider time,
    CancellationToken clientClosedToken)
{
    private const int GrpcTimeoutMsMax = 99_999_999;
    private const int TimerToleranceMs = 20;

    // Sessions are tried again after this time, because servers can be upgraded while the client runs.
    private static readonly TimeSpan SessionRetryInterval = TimeSpan.FromMinutes(1);

    private readonly ConcurrentDictionary<EndpointConnection, ClientWriteStream> _streams = [];
    private readonly Scheduler _scheduler = Scheduler.FromTimeProvider(time);
    private readonly AsyncMutex _sessionOpenLock = new(Scheduler.FromTimeProvider(time));
    private readonly Lock _lock = new();
    private ClientWriteSession? _session;
    private long _restoreRevision;

    // The timestamp at which a server last refused sessions.
    private readonly OptionalTimestamp _sessionRefusedAt = new();

    /// <summary>Whether the servers have refused every request for a session, as etcd does.</summary>
    public bool AreSessionsUnsupported => _sessionRefusedAt.IsSet && Volatile.Read(ref _session) is null;

    /// <summary>The record of a restore that came with the last session.</summary>
    public RestoreRecord LastKnownRestore => new(Volatile.Read(ref _restoreRevision));

    private ClientWriteSession? ActiveSession => Volatile.Read(ref _session) is { IsEvicted: false } openSession ? openSession : null;

    private bool WasSessionRefusedRecently => _sessionRefusedAt.Elapsed(time) < SessionRetryInterval;

    /// <summary>Sends a write and returns its result.</summary>
    /// <exception cref="RpcException">As with <see cref="RetryingCallRunner"/>.</exception>
    public async ValueTask<SessionResult> WriteAsync(SessionWrite write, CancellationToken cancellationToken)
    {
        write.UsesReserve = ReservedSpaceAccessScope.CurrentReason != ReservedSpaceAccessReason.None;
        using AdmittedCall call = await admission.AdmitWriteAsync(
            write.CalculateSize(), write.Put is not null || HasPut(write.Txn), RequestKeyLister.Of(write), cancellationToken).InPlace();
        if (!WasSessionRefusedRecently)
        {
            SessionWriteRetryState retryState = new(this, write, call);
            try
            {
                return RecordLoad(await callRunner.RunAsync(CallRetryKind.RetryableWrite, retryState.SendAsync, call).ConfigureAwait(false), call);
            }
            catch (NoSessionException)
            {
                // The write was not applied, so send it without a session.
            }
            finally
            {
                retryState.ReleaseSessionSlot();
            }
        }
        return RecordLoad(await WriteWithoutSessionAsync(write, call).ConfigureAwait(false), call);
    }

    private SessionResult RecordLoad(SessionResult result, AdmittedCall call)
    {
        if ((result.Put?.Header ?? result.Txn?.Header ?? result.DeleteRange?.Header) is { } header)
            admission.ClusterLoad.OnResponse(header.Revision, call.Ticket.Sample.Bytes);
        return result;
    }

    private static bool HasPut(TxnRequest? transaction) => transaction is not null
        && transaction.Success.Concat(transaction.Failure).Any(static operation => operation.RequestPut is not null || HasPut(operation.RequestTxn));

    private ValueTask<SessionResult> WriteWithoutSessionAsync(SessionWrite write, AdmittedCall call) =>
        callRunner.RunAsync(CallRetryKind.Write, attempt => SendWithoutSessionAsync(write, attempt, call), call);

    private static async Task<SessionResult> SendWithoutSessionAsync(SessionWrite write, CallAttempt attempt, AdmittedCall call)
    {
        KV.KVClient kvClient = attempt.Endpoint.KvClient;
        return write.RequestCase switch
        {
            SessionWrite.RequestOneofCase.Put => new() { Put = await call.SendAsync(kvClient.PutAsync, write.Put, attempt).ConfigureAwait(false) },
            SessionWrite.RequestOneofCase.Txn => new() { Txn = await call.SendAsync(kvClient.TxnAsync, write.Txn, attempt).ConfigureAwait(false) },
            _ => new() { DeleteRange = await call.SendAsync(kvClient.DeleteRangeAsync, write.DeleteRange, attempt).ConfigureAwait(false) },
        };
    }

    // A stream wraps each result in one more message, so the deepest transaction needs a call of its own.
    private static int NestingDepthOf(TxnRequest? transaction) => transaction is null
        ? -1
        : 1 + transaction.Success.Concat(transaction.Failure).Aggregate(-1, static (depth, next) => Math.Max(depth, NestingDepthOf(next.RequestTxn)));

    private async Task<ClientWriteSession> OpenSessionAsync(CallAttempt attempt)
    {
        IDisposable lockHandle;
        try
        {
            lockHandle = await _sessionOpenLock.AcquireAsync(attempt.Options.CancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            throw new UnsentException(new Status(StatusCode.Cancelled, ""));
        }
        try
        {
            if (ActiveSession is { } existingSession)
                return existingSession;
            if (WasSessionRefusedRecently)
                throw new NoSessionException();
            OpenSessionResponse response =
                await attempt.Endpoint.WritesClient.OpenSessionAsync(new OpenSessionRequest(), attempt.Options).ConfigureAwait(false);
            Volatile.Write(ref _restoreRevision, response.RestoreRevision);
            return _session = new ClientWriteSession(response.Session, SessionWriteLimits.InFlightWritesPerSessionMax);
        }
        catch (RpcException error) when (error.Status.DebugException is null
            && RpcErrorClassifier.Classify(error).RetryMode is RetryMode.Never or RetryMode.OnAnotherMember)
        {
            // Stop using sessions: the server is etcd, or a proxy that forwards only etcd's calls. If the cause is something else,
            // the write without a session fails too and reports it.
            throw RecordSessionRefusal();
        }
        catch (RpcException error)
        {
            throw new UnsentException(error.Status);
        }
        catch (Exception e) when (e is IOException or HttpRequestException)
        {
            throw new UnsentException(new Status(StatusCode.Unavailable, e.Message, e));
        }
        finally
        {
            lockHandle.Dispose();
        }
    }

    private NoSessionException RecordSessionRefusal()
    {
        _sessionRefusedAt.SetToNow(time);
        return new NoSessionException();
    }

    // A stream keeps the token that it started with, so new headers need a new stream.
    private ClientWriteStream GetOrOpenStream(EndpointConnection connection, Metadata headers)
    {
        if (_streams.TryGetValue(connection, out ClientWriteStream? stream) && stream.IsUsable && stream.Headers == headers)
            return stream;
        lock (_lock)
        {
            if (_streams.TryGetValue(connection, out stream) && stream.IsUsable && stream.Headers == headers)
                return stream;
            stream?.Retire();
            return _streams[connection] = new ClientWriteStream(connection, headers, timeout, time, clientClosedToken);
        }
    }

    // Lets a server refuse a waiting write before the attempt times out.
    private CallAttempt WithTimeoutHeader(CallAttempt attempt)
    {
        string value = string.Create(CultureInfo.InvariantCulture, $"{TimeoutMsOf(attempt)}m");
        return attempt with { Options = attempt.Options.WithHeaders([.. attempt.Options.Headers!, new(TimeoutHeaderRewriter.MetadataName, value)]) };
    }

    // The server's timer must fire after the client's, which decides about the retry.
    private int TimeoutMsOf(CallAttempt attempt) => (int)Math.Min(attempt.RemainingTime(time).TotalMilliseconds + TimerToleranceMs, GrpcTimeoutMsMax);

    private async ValueTask<SessionResult> SendAsync(SessionWrite write, CallAttempt attempt, AdmittedCall call)
    {
        // A traced write uses a separate call, which propagates its trace to the server.
        int writeSizeBytes = write.CalculateSize();
        if (writeSizeBytes > ClientWriteStream.StreamedWriteBytesMax || !SessionWriteLimits.ReturnsNoKeyValues(write)
            || GuardedActivity.Current is { Recorded: true } || NestingDepthOf(write.Txn) >= EtcdRequestMapper.NestingDepthMax
            || responseBytesMax < ClientWriteStream.RequiredResponseLimitBytes)
        {
            return await call.SendAsync(attempt.Endpoint.WritesClient.WriteAsync, write, WithTimeoutHeader(attempt)).ConfigureAwait(false);
        }
        StreamedWriteAttempt streamedWrite = new(write, writeSizeBytes, _scheduler) { TimeoutMs = TimeoutMsOf(attempt) };
        if (!GetOrOpenStream(attempt.Endpoint, attempt.Options.Headers!).TryEnqueue(streamedWrite))
            throw new UnsentException(new Status(StatusCode.Unavailable, "The stream of writes has ended."));
        using CancellationTokenRegistration registration =
            attempt.Options.CancellationToken.UnsafeRegister(static state => ((StreamedWriteAttempt)state!).Cancel(), streamedWrite);
        await ((Task)streamedWrite.Task).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (call.CallerToken.IsCancellationRequested && streamedWrite.LateResponse is { } lateResponse)
            _ = call.KeepTicketAsync(lateResponse, attempt);
        return await streamedWrite.Task.ConfigureAwait(false);
    }

    // The state of one write across its attempts.
    private sealed class SessionWriteRetryState(ClientWriter owner, SessionWrite write, AdmittedCall call)
    {
        private WriteSessionSlot _slot;
        private bool _wasSendAttempted;

        public async Task<SessionResult> SendAsync(CallAttempt attempt)
        {
            while (true)
            {
                // Clone the message, because an earlier attempt may still be serializing it.
                if (_wasSendAttempted)
                    write = write.Clone();
                _wasSendAttempted = true;
                if (!_slot.IsAcquired)
                {
                    ClientWriteSession session = owner.ActiveSession ?? await owner.OpenSessionAsync(attempt).ConfigureAwait(false);
                    (write.Session, write.Slot, write.Sequence) = _slot.TryAcquire(session) ? _slot.Id : throw new NoSessionException();
                }
                try
                {
                    return await owner.SendAsync(write, attempt, call).ConfigureAwait(false);
                }
                catch (RpcException error) when (error.StatusCode == StatusCode.Unimplemented && !attempt.MayBeDuplicate)
                {
                    throw owner.RecordSessionRefusal();
                }
                catch (RpcException error)
                {
                    ResendMode resendMode = _slot.DecideResendMode(error.Status.Detail, attempt.MayBeDuplicate);
                    if (resendMode == ResendMode.ByRetryDecision)
                        throw;
                    if (resendMode == ResendMode.WithoutSession)
                        throw new NoSessionException();
                }
            }
        }

        public void ReleaseSessionSlot() => _slot.Release();
    }
}
