using System.Numerics;
using System.Runtime.CompilerServices;
using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Node.Limits;
using RaftKv.Node.Threads;

namespace RaftKv.Leases;

/// <summary>Gives keys a time to live by attaching them to leases that many keys share (docs/internals/key-value-layer.md).</summary>
/// <remarks>
/// A time to live is rounded up to a multiple of an interval, the step. Keys with the same rounded time share a lease. The lease accepts new keys
/// for one step, and lasts one step longer than the rounded time, so no key expires early.
/// </remarks>
/// <param name="leases">The cluster's leases.</param>
/// <param name="time">The writer's clock.</param>
/// <param name="nextRandom">Generates random numbers for lease IDs. A simulation passes its own.</param>
internal sealed class SharedLeasePool(ILeases leases, TimeProvider time, Func<long>? nextRandom = null)
{
    // A key expires at most three steps late. That must leave room for other delays within the documented limit: 3 s plus 1% of its time to live.
    private const long TtlRoundingStepBaseMillis = 400;
    private const int PruneThresholdMin = 1024;

    // Limited, because a lease's keys are deleted at one revision, and a server with authentication checks permissions for all of them at each put.
    private const int KeysPerLeaseMax = 1024;

    private const int AttemptsMax = 3;

    // With fewer concurrent writes, waiting for a shared renewal costs more than it saves.
    private const int WritesToShareRenewalsMin = 16;

    private readonly Lock _lock = new();

    // The current shared lease for each rounded time to live.
    private readonly Dictionary<long, SharedLease> _leasesByTimeToLive = [];
    private int _pruneThreshold = PruneThresholdMin;
    private int _writesInFlight;

    /// <summary>A step is at most 400 ms plus the time to live divided by this. Fewer steps need fewer leases, but keys expire later.</summary>
    public int TtlRoundingStepDivisor { get; init; } = 400;

    /// <summary>Admits a write together with its grant and its renewal. If it is null, each step has its own admission and timeout.</summary>
    public WriteQueues? Queues { get; init; }

    /// <summary>Returns a lease that lasts at least the given time from now, as long as this process's clock runs at the cluster's rate.</summary>
    /// <param name="put">The key and its time.</param>
    /// <param name="forceNew">Whether the last lease for that time was found to be gone.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async ValueTask<long> AssignLeaseAsync(ExpiringPut put, bool forceNew, CancellationToken cancellationToken) =>
        (await AssignLease(put, forceNew).GrantTask.OrCanceled(cancellationToken).InPlace()).Id;

    /// <summary>Runs a write whose puts have times to live.</summary>
    /// <param name="puts">Each put that has a time to live.</param>
    /// <param name="write">Sends the write, given a lease for each of those puts. It is called again only if it has changed nothing.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <param name="payloadBytes">The size of the write, for its admission.</param>
    /// <param name="keys">The keys of the write, for its admission.</param>
    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    public async ValueTask<T> WriteAsync<T>(
        IReadOnlyList<ExpiringPut> puts, Func<long[], ValueTask<T>> write, CancellationToken cancellationToken, long payloadBytes = 0,
        LazyWriteKeys keys = default)
    {
        using AdmissionTicket? ticket = Queues is null ? null : await Queues.AdmitAsync(payloadBytes, keys, cancellationToken).InPlace();
        ticket?.ShareWithLaterSteps();
        StoreCallDeadline deadline = Queues?.Timeout.DeadlineOf(ticket!) ?? default;
        for (int attempt = 1; ; attempt++)
        {
            cancellationToken.ThrowIfCancellationRequested();
            SharedLease[] assignedLeases = new SharedLease[puts.Count];
            for (int i = 0; i < assignedLeases.Length; i++)
                assignedLeases[i] = AssignLease(puts[i], forceNew: false);
            long[] leaseIds = await WaitForGrantsAsync(assignedLeases, deadline, cancellationToken).InPlace();
            Interlocked.Increment(ref _writesInFlight);
            try
            {
                T result = await write(leaseIds).InPlace();
                await TryRenewAsync(assignedLeases, deadline, cancellationToken).InPlace();
                return result;
            }
            catch (RaftKvException responseLostError) when (responseLostError.Outcome == WriteOutcome.Applied)
            {
                await TryRenewAsync(assignedLeases, deadline, cancellationToken).InPlace();
                throw;
            }
            catch (RaftKvException leaseNotFoundError)
                when (leaseNotFoundError is { Error: RaftKvError.LeaseNotFound, Outcome: WriteOutcome.NotApplied })
            {
                // If all shared leases still exist, the missing lease is one that the caller specified.
                if (await TryRenewAsync(assignedLeases, deadline, cancellationToken).InPlace())
                    throw;
                if (attempt == AttemptsMax)
                    throw TimeoutError(leaseNotFoundError);
            }
            catch (RaftKvException accessDeniedError)
                when (accessDeniedError is { Error: RaftKvError.AccessDenied, Outcome: WriteOutcome.NotApplied })
            {
                // Retry with new leases. A put needs permissions for all keys of its lease, and the user may have lost access to one of them.
                if (!TryDropLeasesUsedByOtherPuts(assignedLeases) || attempt == AttemptsMax)
                    throw;
            }
            finally
            {
                Interlocked.Decrement(ref _writesInFlight);
            }
        }
    }

    private static RaftKvException TimeoutError(RaftKvException leaseNotFoundError) => new(
        $"Nothing was written, because each of {AttemptsMax} attempts took longer than the write's TimeToLive or one minute. Try again, "
        + "or use a longer TimeToLive.",
        WriteOutcome.NotApplied, inner: leaseNotFoundError)
    {
        Error = RaftKvError.Timeout,
    };

    private SharedLease AssignLease(ExpiringPut put, bool forceNew)
    {
        long timeToLiveMillis = (long)Math.Ceiling(put.TimeToLive.TotalMilliseconds);
        long roundingStepMillis = 1L << BitOperations.Log2((ulong)(TtlRoundingStepBaseMillis + (timeToLiveMillis / TtlRoundingStepDivisor)));
        long roundedTtlMillis = (timeToLiveMillis + roundingStepMillis - 1) / roundingStepMillis * roundingStepMillis;
        lock (_lock)
        {
            if (forceNew || !_leasesByTimeToLive.TryGetValue(roundedTtlMillis, out SharedLease? sharedLease) || sharedLease.GrantTask.IsFaulted
                || sharedLease.KeyHashes.Count == KeysPerLeaseMax
                || IsClosedToNewKeys(sharedLease))
            {
                PruneClosedLeases();
                TimeSpan timeToLive = TimeSpan.FromMilliseconds(
                    Math.Min(roundedTtlMillis + roundingStepMillis, (long)ILeases.TimeToLiveMax.TotalMilliseconds));
                _leasesByTimeToLive[roundedTtlMillis] = sharedLease = new SharedLease(
                    time.GetTimestamp(), TimeSpan.FromMilliseconds(roundingStepMillis), GrantAsync(timeToLive),
                    new LeaseRenewalBatcher(TryKeepAliveAsync, Queues?.Timeout.TimeProvider ?? time));
            }
            sharedLease.KeyHashes.Add(put.KeyHash);
            sharedLease.PutCount++;
            return sharedLease;
        }
    }

    private bool IsClosedToNewKeys(SharedLease sharedLease) => time.GetElapsedTime(sharedLease.GrantSentAt) >= sharedLease.ReuseWindow;

    private void PruneClosedLeases()
    {
        if (_leasesByTimeToLive.Count < _pruneThreshold)
            return;
        foreach (long roundedTtlMillis in _leasesByTimeToLive.Where(entry => IsClosedToNewKeys(entry.Value)).Select(static entry => entry.Key)
            .ToArray())
            _leasesByTimeToLive.Remove(roundedTtlMillis);
        _pruneThreshold = Math.Max(PruneThresholdMin, 2 * _leasesByTimeToLive.Count);
    }

    private async Task<LeaseGrant> GrantAsync(TimeSpan timeToLive)
    {
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                long randomNumber = nextRandom?.Invoke() ?? Scheduler.FromTimeProvider(time).NextRandom();
                return await leases.GrantAsync(timeToLive, TtlLeaseIdRange.MapIntoRange(randomNumber)).InPlace();
            }
            catch (RaftKvException leaseTakenError) when (leaseTakenError.Error == RaftKvError.LeaseTaken && attempt < AttemptsMax)
            {
                // The random ID is in use. Retry with a new one.
            }
        }
    }

    private bool TryDropLeasesUsedByOtherPuts(SharedLease[] assignedLeases)
    {
        lock (_lock)
        {
            foreach (SharedLease sharedLease in assignedLeases)
                sharedLease.PutCount--;
            long[] usedLeaseIds =
                [.. assignedLeases.Where(static sharedLease => sharedLease.PutCount > 0).Select(static sharedLease => sharedLease.Id)];
            foreach (long id in usedLeaseIds)
                DropLeaseFromPool(id);
            return usedLeaseIds.Length > 0;
        }
    }

    private void DropLeaseFromPool(long id)
    {
        foreach (long roundedTtlMillis in _leasesByTimeToLive.Where(entry => entry.Value.Id == id).Select(static entry => entry.Key).ToArray())
            _leasesByTimeToLive.Remove(roundedTtlMillis);
    }

    // In an import, nearly every put waits here, because a lease is full before its grant has completed.
    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    private static async ValueTask<long[]> WaitForGrantsAsync(
        SharedLease[] assignedLeases, StoreCallDeadline deadline, CancellationToken cancellationToken)
    {
        try
        {
            if (assignedLeases is [var onlyLease])
                return [(await deadline.WithDeadline(onlyLease.GrantTask.OrCanceled(cancellationToken), WriteOutcome.NotApplied).InPlace()).Id];
            Task<LeaseGrant[]> grants = Task.WhenAll(assignedLeases.Select(static sharedLease => sharedLease.GrantTask));
            await deadline.WithDeadline(grants.OrCanceled(cancellationToken), WriteOutcome.NotApplied).InPlace();
            return Array.ConvertAll(assignedLeases, static sharedLease => sharedLease.Id);
        }
        catch (RaftKvException failure) when (failure.Outcome != WriteOutcome.NotApplied)
        {
            // Report NotApplied. The failure's outcome describes the lease grant, and the caller's write has not been sent.
            string message = $"Nothing was written, because no lease was granted for the TimeToLive ({failure.Error}). Try again.";
            throw new RaftKvException(message, WriteOutcome.NotApplied, failure.LeaderHint, failure) { Error = failure.Error };
        }
    }

    // After a write, this restarts the time to live on the leader, regardless of the write's duration and the local clock. Returns whether all leases
    // were renewed.
    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    private async ValueTask<bool> TryRenewAsync(SharedLease[] assignedLeases, StoreCallDeadline deadline, CancellationToken cancellationToken)
    {
        Task<bool> renewal = assignedLeases is [var onlyLease] ? TryRenewOneAsync(onlyLease) : TryRenewAllAsync(assignedLeases);
        try
        {
            return await deadline.WithDeadline(renewal.OrCanceled(cancellationToken), WriteOutcome.Unknown).InPlace();
        }
        catch (RaftKvException)
        {
            // The deadline has passed, which counts as a failed renewal.
            return false;
        }
    }

    private async Task<bool> TryRenewAllAsync(SharedLease[] assignedLeases) =>
        !(await Task.WhenAll(assignedLeases.DistinctBy(static lease => lease.Id).Select(TryRenewOneAsync)).InPlace()).Contains(false);

    private Task<bool> TryRenewOneAsync(SharedLease lease) =>
        Volatile.Read(ref _writesInFlight) < WritesToShareRenewalsMin ? TryKeepAliveAsync(lease.Id) : lease.Renewals.JoinNextAsync(lease.Id);

    private async Task<bool> TryKeepAliveAsync(long id)
    {
        try
        {
            await leases.KeepAliveAsync(id).InPlace();
            return true;
        }
        catch (RaftKvException leaseNotFoundError) when (leaseNotFoundError.Error == RaftKvError.LeaseNotFound)
        {
            lock (_lock)
                DropLeaseFromPool(id);
            return false;
        }
        catch (RaftKvException)
        {
            // Ignore the failure, because the caller needs the write's outcome. The keys still last their time to live from the start of the call.
            return false;
        }
    }

    private sealed record SharedLease(long GrantSentAt, TimeSpan ReuseWindow, Task<LeaseGrant> GrantTask, LeaseRenewalBatcher Renewals)
    {
        public HashSet<int> KeyHashes { get; } = [];

        /// <summary>How many puts have taken the lease, except those that were denied.</summary>
        public long PutCount { get; set; }

        public long Id => GrantTask.IsCompletedSuccessfully ? GrantTask.Result.Id : 0;
    }
}
