using System.Collections.Concurrent;
using System.Diagnostics;
using Grpc.Core;
using RaftKv.Calls;
using RaftKv.Client.Calls;
using RaftKv.Client.Connections;
using RaftKv.Commands;
using RaftKv.Etcd.Wire;
using RaftKv.Node.Threads;

namespace RaftKv.Client.Writing;

/// <summary>
/// Sends puts, deletes and transactions. If the servers support sessions, a write takes a session slot and can be retried at any member, because the
/// store applies it only once. Otherwise it is sent as a plain etcd call, and is never retried if it may have arrived.
/// </summary>
internal sealed class Writer(CallRunner calls, TimeSpan timeout, int answerBytesMax, TimeProvider time, CancellationToken stopping)
{
    // Sessions are tried again after this time, because servers can be upgraded while the client runs.
    private static readonly TimeSpan AskAgainAfter = TimeSpan.FromMinutes(1);

    private readonly ConcurrentDictionary<Connection, WriteStream> _streams = [];
    private readonly Scheduler _scheduler = Scheduler.Of(time);
    private readonly AsyncMutex _opening = new(Scheduler.Of(time));
    private readonly Lock _lock = new();
    private ClientSession? _session;

    // The timestamp at which a server last refused sessions, or 0.
    private long _refusedAt;

    /// <summary>Whether the servers have refused every request for a session, as etcd does.</summary>
    public bool WasAlwaysRefused => Volatile.Read(ref _refusedAt) != 0 && Volatile.Read(ref _session) is null;

    private ClientSession? Session => Volatile.Read(ref _session) is { IsEvicted: false } open ? open : null;

    private bool AreSessionsOff => Volatile.Read(ref _refusedAt) is not 0 and var at && time.GetElapsedTime(at) < AskAgainAfter;

    /// <summary>Sends a write and returns its result.</summary>
    /// <exception cref="RpcException">As with <see cref="CallRunner"/>.</exception>
    public async ValueTask<SessionResult> WriteAsync(SessionWrite write, CancellationToken cancellationToken)
    {
        long since = time.GetTimestamp();
        write.UsesReserve = ReserveScope.Current != ReserveUse.None;
        if (!AreSessionsOff)
        {
            Progress progress = new(this, write);
            try
            {
                return await calls.RunAsync(CallKind.Repeatable, progress.SendAsync, only: null, since, cancellationToken).ConfigureAwait(false);
            }
            catch (NoSessionException)
            {
                // The write was not applied, so send it without a session.
            }
            finally
            {
                progress.LeaveSession();
            }
        }
        return await calls.RunAsync(CallKind.Write, attempt => SendPlainAsync(write, attempt), only: null, since, cancellationToken)
            .ConfigureAwait(false);
    }

    private static async Task<SessionResult> SendPlainAsync(SessionWrite write, Attempt attempt)
    {
        KV.KVClient keys = attempt.At.Keys;
        return write.RequestCase switch
        {
            SessionWrite.RequestOneofCase.Put => new() { Put = await keys.PutAsync(write.Put, attempt.Options).ConfigureAwait(false) },
            SessionWrite.RequestOneofCase.Txn => new() { Txn = await keys.TxnAsync(write.Txn, attempt.Options).ConfigureAwait(false) },
            _ => new() { DeleteRange = await keys.DeleteRangeAsync(write.DeleteRange, attempt.Options).ConfigureAwait(false) },
        };
    }

    private async Task<ClientSession> OpenAsync(Attempt attempt)
    {
        IDisposable held;
        try
        {
            held = await _opening.AcquireAsync(attempt.Options.CancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            throw new UnsentException(new Status(StatusCode.Cancelled, ""));
        }
        try
        {
            if (Session is { } opened)
                return opened;
            if (AreSessionsOff)
                throw new NoSessionException();
            OpenSessionResponse answer =
                await attempt.At.Writes.OpenSessionAsync(new OpenSessionRequest(), attempt.Options).ConfigureAwait(false);
            return _session = new ClientSession(answer.Session, SessionWrites.SlotsMax);
        }
        catch (RpcException failed) when (failed.Status.DebugException is null && Failures.Judge(failed).Retry is Retry.Never or Retry.Elsewhere)
        {
            // Stop using sessions: the server is etcd, an older release, or a proxy that forwards only etcd's calls. If the cause is something else,
            // the write without a session fails too and reports it.
            throw TurnSessionsOff();
        }
        catch (RpcException failed)
        {
            throw new UnsentException(failed.Status);
        }
        catch (Exception e) when (e is IOException or HttpRequestException)
        {
            throw new UnsentException(new Status(StatusCode.Unavailable, e.Message, e));
        }
        finally
        {
            held.Dispose();
        }
    }

    private NoSessionException TurnSessionsOff()
    {
        Volatile.Write(ref _refusedAt, Math.Max(1, time.GetTimestamp()));
        return new NoSessionException();
    }

    // A stream keeps the token that it started with, so new headers need a new stream.
    private WriteStream StreamTo(Connection at, Metadata headers)
    {
        if (_streams.TryGetValue(at, out WriteStream? stream) && !stream.IsClosed && stream.Headers == headers)
            return stream;
        lock (_lock)
        {
            if (_streams.TryGetValue(at, out stream) && !stream.IsClosed && stream.Headers == headers)
                return stream;
            stream?.Close();
            return _streams[at] = new WriteStream(at, headers, timeout, _scheduler, stopping);
        }
    }

    private async ValueTask<SessionResult> SendAsync(SessionWrite write, Attempt attempt)
    {
        // A traced write uses a separate call, which propagates its trace to the server.
        int bytes = write.CalculateSize();
        if (bytes > WriteStream.WriteBytesMax || !SessionWrites.HasSmallAnswer(write) || Activity.Current is { Recorded: true }
            || answerBytesMax < WriteStream.AnswerBytesMin)
        {
            return await attempt.At.Writes.WriteAsync(write, attempt.Options).ConfigureAwait(false);
        }
        StreamedWrite streamed = new(write, bytes, _scheduler);
        if (!StreamTo(attempt.At, attempt.Options.Headers!).TrySend(streamed))
            throw new UnsentException(new Status(StatusCode.Unavailable, "The stream of writes has ended."));
        using CancellationTokenRegistration late =
            attempt.Options.CancellationToken.UnsafeRegister(static state => ((StreamedWrite)state!).GiveUp(), streamed);
        return await streamed.Task.ConfigureAwait(false);
    }

    // The state of one write across its attempts.
    private sealed class Progress(Writer owner, SessionWrite write)
    {
        private WriteSlot _slot;
        private bool _wasTried;

        public async Task<SessionResult> SendAsync(Attempt attempt)
        {
            while (true)
            {
                // Clone the message, because an earlier attempt may still be serializing it.
                if (_wasTried)
                    write = write.Clone();
                _wasTried = true;
                if (!_slot.IsTaken)
                {
                    ClientSession session = owner.Session ?? await owner.OpenAsync(attempt).ConfigureAwait(false);
                    (write.Session, write.Slot, write.Sequence) = _slot.TryTake(session) ? _slot.Id : throw new NoSessionException();
                }
                try
                {
                    return await owner.SendAsync(write, attempt).ConfigureAwait(false);
                }
                catch (RpcException failed) when (failed.StatusCode == StatusCode.Unimplemented && !attempt.IsRepeated)
                {
                    throw owner.TurnSessionsOff();
                }
                catch (RpcException failed) when (failed is not UnsentException
                    && failed.Status is { StatusCode: StatusCode.Unknown, Detail: WriteStatuses.TooManyRequests })
                {
                    // Report an unknown outcome: release 0.1 sends this error even if the write may have been applied. Later ones use another code.
                    throw new RpcException(new Status(StatusCode.ResourceExhausted, "The server is overloaded."));
                }
                catch (RpcException failed)
                {
                    Resend next = _slot.Failed(failed.Status.Detail, attempt.IsRepeated);
                    if (next == Resend.ByVerdict)
                        throw;
                    if (next == Resend.WithoutSession)
                        throw new NoSessionException();
                }
            }
        }

        public void LeaveSession() => _slot.Release();
    }
}
