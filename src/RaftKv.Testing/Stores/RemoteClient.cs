using System.Runtime.ExceptionServices;
using RaftKv.Coordination;
using RaftKv.Leases;
using RaftKv.Raft;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Testing.Stores;

/// <summary>
/// A remote client whose connections break. It sends each attempt to the next member. Only gRPC is simulated: the statuses, the session slots
/// and the decisions about retries and outcomes are the code of the real client and server.
/// </summary>
/// <remarks>It has no watches and no leases.</remarks>
internal sealed class RemoteClient(KeyValueWorkload workload, SimulatedNode first, SplittableRandom random) : IKeyValueStore, ISimulatedClient
{
    private const int AttemptsMax = 6;
    private const int SlotsMax = 64;
    private const long AttemptMicros = 1_500_000;
    private const long PauseMicrosMax = 100_000;
    private const long LatencyMicrosMax = 500;
    private const long LateMicrosMax = 500_000;
    private const double BreakChance = 0.25;

    // Stand for the failures of a connection, which have no status text.
    private const string NotSent = "not sent";
    private const string NoResponse = "no response";

    private SimulatedNode _at = first;
    private ClientSession? _session;

    public TimeProvider Time { get; } = new WorldClock(workload, random);

    /// <summary>How many responses came from members with a distorted state.</summary>
    public long MisleadingResponses { get; private set; }

    public ILeases Leases => throw new NotSupportedException();

    public async ValueTask<PutResult> PutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PutOptions? options = null, CancellationToken cancellationToken = default) =>
        (PutResult)await WriteAsync(Operation.Put(key, value, options)).ConfigureAwait(false);

    public async ValueTask<DeleteResult> DeleteAsync(KeyRange range, DeleteOptions? options = null, CancellationToken cancellationToken = default) =>
        (DeleteResult)await WriteAsync(Operation.Delete(range, options)).ConfigureAwait(false);

    public async ValueTask<TransactionResult> TransactAsync(Transaction transaction, CancellationToken cancellationToken = default) =>
        (TransactionResult)await WriteAsync(Operation.Nested(transaction)).ConfigureAwait(false);

    public ValueTask<KeyValue?> GetAsync(ReadOnlyMemory<byte> key, ReadOptions? options = null, CancellationToken cancellationToken = default) =>
        ReadAsync(store => store.GetAsync(key, options, cancellationToken));

    public ValueTask<RangeResult> RangeAsync(KeyRange range, RangeOptions? options = null, CancellationToken cancellationToken = default) =>
        ReadAsync(store => store.RangeAsync(range, options, cancellationToken));

    public ValueTask<long> CountAsync(KeyRange range, ReadOptions? options = null, CancellationToken cancellationToken = default) =>
        ReadAsync(store => store.CountAsync(range, options, cancellationToken));

    public IAsyncEnumerable<KeyValue> EnumerateAsync(KeyRange range, RangeOptions? options = null, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException();

    public IAsyncEnumerable<WatchBatch> WatchAsync(KeyRange range, WatchOptions? options = null, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException();

    public ValueTask CompactAsync(long revision, CancellationToken cancellationToken = default) => throw new NotSupportedException();

    /// <summary>Asks one member for a session; null if that fails.</summary>
    public async Task<ClientSession?> OpenSessionAsync()
    {
        (long id, string? status) = await SendAsync(store => store.OpenWriteSessionAsync(), write: null).ConfigureAwait(false);
        return status is null ? _session = new ClientSession(id, SlotsMax) : null;
    }

    private static string Status(RaftKvException failed, Operation? write) => WriteStatuses.ErrorToReport(failed) switch
    {
        RaftKvError.AnswerTooLarge when write is not null => WriteStatuses.OfLostResponse(failed, write),
        RaftKvError.Busy => WriteStatuses.TooManyRequests,
        _ => NoResponse,
    };

    private static async ValueTask<OperationResult?> WritePlainAsync(KeyValueStore store, Operation write) =>
        await store.Objects.Proposer.RunAsync<OperationResult>(write, default).ConfigureAwait(false);

    // No run opens as many sessions as the table holds by default.
    private string Evicted(WriteId id) => workload.Layers.HasFlag(Layers.FewSessions) || workload.WasDistorted
        ? WriteStatuses.NoSession
        : throw new SimulationException($"Session {id.Session} is unknown although the table has room for all sessions.");

    private async ValueTask<T> ReadAsync<T>(Func<KeyValueStore, ValueTask<T>> read)
    {
        for (int attempt = 0; attempt < AttemptsMax; attempt++)
        {
            if (await SendAsync(read, write: null).ConfigureAwait(false) is (var found, null))
                return found!;
        }
        throw new RaftKvException("No member has served the read.", WriteOutcome.NotApplied) { Error = RaftKvError.Timeout };
    }

    private async Task<OperationResult> WriteAsync(Operation write)
    {
        WriteSlot slot = default;
        (bool usesSession, bool isInDoubt) = (true, false);

        // Stands for the deadline, which may come after any attempt.
        int attemptsMax = 1 + random.Next(AttemptsMax);
        try
        {
            for (int attempt = 1; ; attempt++)
            {
                if (usesSession && !slot.IsTaken)
                {
                    ClientSession? session = _session is { IsEvicted: false } ? _session : await OpenSessionAsync().ConfigureAwait(false);
                    usesSession = session is not null && slot.TryTake(session);
                }
                (WriteId id, bool isOnce) = (slot.Id, usesSession);
                (OperationResult? result, string? status) = await SendAsync(
                    store => isOnce ? store.WriteOnceAsync(write, id) : WritePlainAsync(store, write), isOnce ? write : null).ConfigureAwait(false);
                if (result is not null)
                    return result;
                status ??= Evicted(id);
                if (usesSession && slot.Failed(status, isInDoubt) is not Resend.ByVerdict and var next)
                {
                    usesSession = next == Resend.InNewSession;
                    continue;
                }
                Verdict verdict =
                    status == NotSent ? Verdicts.Refusal(RaftKvError.Timeout, Retry.Later) : Verdicts.Find(status) ?? Verdicts.NoResponse;
                isInDoubt = verdict.LeavesDoubt(isInDoubt);
                if (verdict.Retry == Retry.Never || (isInDoubt && !usesSession) || attempt >= attemptsMax)
                    throw new RaftKvException(status, verdict.OutcomeFor(isInDoubt)) { Error = verdict.Error };
                await workload.PauseAsync(random.Next(PauseMicrosMax)).ConfigureAwait(false);
            }
        }
        finally
        {
            slot.Release();
        }
    }

    // When the connection breaks, the request may be lost, be served at once, or be served after later attempts.
    private async Task<(T? Result, string? Status)> SendAsync<T>(Func<KeyValueStore, ValueTask<T>> request, Operation? write)
    {
        SimulatedNode node = _at = workload.After(_at);
        if (!node.IsWorking)
            return (default, NotSent);
        bool breaks = random.Chance(BreakChance);
        if (breaks && random.Chance(0.2))
            return (default, NoResponse);
        Task<(T?, string?)> served = ServeAsync(node, request, write, breaks && random.Chance(0.3) ? LateMicrosMax : LatencyMicrosMax);
        Task deadline = workload.PauseAsync(breaks ? LatencyMicrosMax : AttemptMicros);
        await (breaks ? deadline : Task.WhenAny(served, deadline)).ConfigureAwait(false);
        return served.IsCompleted && !breaks ? await served.ConfigureAwait(false) : (default, NoResponse);
    }

    private async Task<(T?, string?)> ServeAsync<T>(
        SimulatedNode node, Func<KeyValueStore, ValueTask<T>> request, Operation? write, long delayMicrosMax)
    {
        await workload.PauseAsync(random.Next(delayMicrosMax)).ConfigureAwait(false);
        if (!node.IsWorking)
            return (default, NoResponse);
        StateTrust trust = workload.Trust(node);
        Task<T> running = request(workload.Store(node)).AsTask();
        await KeyValueWorkload.AwaitAsync(running, node).ConfigureAwait(false);
        MisleadingResponses += trust.IsGiven ? 0 : 1;
        if (running.IsCompletedSuccessfully)
            return (await running.ConfigureAwait(false), null);
        Exception? failure = running.Exception?.InnerException;
        if (failure is not (null or RaftKvException or ObjectDisposedException))
            ExceptionDispatchInfo.Throw(failure);
        return (default, failure is RaftKvException failed ? Status(failed, write) : NoResponse);
    }
}
