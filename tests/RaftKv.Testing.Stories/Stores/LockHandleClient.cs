using System.Globalization;
using System.Text;
using RaftKv.Coordination;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;
using RaftKv.Transactions;

namespace RaftKv.Testing.Stores;

/// <summary>
/// A client that takes a lock through <see cref="Locks"/>, competing with the <see cref="EtcdStyleLockClient"/> clients. While its handle reports the
/// lock as held, it writes its fencing token to a protected key. A former holder's write must never follow a later holder's.
/// </summary>
/// <param name="workload">The workload that runs the client.</param>
/// <param name="lockName">The lock's name.</param>
/// <param name="node">The member in whose process the client runs.</param>
/// <param name="timeToLive">The time to live of the lock's lease.</param>
internal sealed class LockHandleClient(KeyValueWorkload workload, string lockName, SimulatedNode node, TimeSpan timeToLive) : ILockHolder
{
    private const string FencedKeyPrefix = "~fence/";
    private const long PollMicros = 20_000;
    private const int ContenderCount = 6;
    private const int RoundCount = 3;
    private const long RoundPauseMicrosMax = 500_000;
    private const long CancelAfterMicrosMax = 4_000_000;

    // A handle gives up its lock 10% early, so the guarantee holds only if its clock is at most 10% slower than any other.
    private const double RelativeClockRateMin = 0.9;

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(10);

    private readonly IRaftNode? _initialRaftNode = node.Requests;
    private readonly ResponseTrustTracker _trustTracker = workload.CreateTrustTracker(node);
    private LockHandle? _handle;
    private bool _isExclusionCheckSuspended;

    /// <inheritdoc/>
    public long FencingToken => _handle?.FencingToken ?? 0;

    /// <inheritdoc/>
    public bool HoldsLock => _handle is { IsHeld: true } && IsProcessAlive && !_isExclusionCheckSuspended;

    private bool IsProcessAlive => node.IsWorking && node.Requests == _initialRaftNode;

    /// <summary>Runs several tasks on the given members that repeatedly compete for one lock.</summary>
    public static Task ContendAsync(KeyValueWorkload workload, string lockName, SimulatedNode[] nodes, long ttlMillis, SplittableRandom random)
    {
        return Task.WhenAll(Enumerable.Range(0, ContenderCount).Select(i => RunContenderAsync(nodes[i % nodes.Length], random.Fork($"{i}"))));

        async Task RunContenderAsync(SimulatedNode node, SplittableRandom taskRandom)
        {
            for (int round = 0; round < RoundCount; round++)
            {
                await new LockHandleClient(workload, lockName, node, TimeSpan.FromMilliseconds(ttlMillis)).AcquireAndWriteAsync(taskRandom)
                    .ConfigureAwait(false);
                await workload.PauseAsync(taskRandom.Next(RoundPauseMicrosMax)).ConfigureAwait(false);
            }
        }
    }

    private async Task AcquireAndWriteAsync(SplittableRandom random)
    {
        using CancellationTokenSource cancellation = new();
        long cancelAt = random.Chance(0.3) ? workload.VirtualNowMicros + random.Next(CancelAfterMicrosMax) : long.MaxValue;
        LockOptions options = new() { TimeToLive = timeToLive, WaitTimeout = WaitTimeout };
        _handle = await TryCallAsync(locks => locks.AcquireAsync(EtcdStyleLockClient.LockKeyPrefix + lockName, options, cancellation.Token), () =>
        {
            if (workload.VirtualNowMicros >= cancelAt)
                cancellation.Cancel();
        }).ConfigureAwait(false);
        if (_handle is null)
            return;
        if (HoldsLock)
            workload.LockHolders.RecordAcquired(lockName, this);
        for (int writesLeft = 1 + random.Next(4); writesLeft > 0 && HoldsLock; writesLeft--)
        {
            await WriteFencingTokenAsync().ConfigureAwait(false);
            for (long untilMicros = workload.VirtualNowMicros
                + random.Next((long)timeToLive.TotalMicroseconds); workload.VirtualNowMicros < untilMicros
                && IsProcessAlive; SuspendCheckIfAssumptionsFail())
                await workload.PauseAsync(Math.Min(PollMicros, untilMicros - workload.VirtualNowMicros)).ConfigureAwait(false);
        }
        await TryCallAsync(async _ => (object)await _handle.ReleaseAsync().ConfigureAwait(false)).ConfigureAwait(false);
    }

    private async Task WriteFencingTokenAsync()
    {
        string key = FencedKeyPrefix + lockName;
        string token = FencingToken.ToString(CultureInfo.InvariantCulture);
        TransactionResult? writeResult = await TryCallAsync(
            _ => _handle!.TransactAsync(Transaction.Always(Operation.Get(key), Operation.Put(key, token)))).ConfigureAwait(false);
        if (writeResult?.Results[0] is RangeResult { Items: [var previousEntry] } && !_isExclusionCheckSuspended)
        {
            long previousToken = long.Parse(Encoding.UTF8.GetString(previousEntry.Value.Span), CultureInfo.InvariantCulture);
            if (previousToken > FencingToken)
            {
                throw new SimulationException(
                    $"The holder of lock {lockName} with the outdated fencing token {token} wrote after the holder with token {previousToken}.");
            }
        }
    }

    // Returns null if the call failed or was canceled, or if the process is gone. Unexpected errors of a trusted member fail the run.
    private async Task<T?> TryCallAsync<T>(Func<Locks, ValueTask<T>> call, Action? onPoll = null) where T : class
    {
        if (!IsProcessAlive)
            return null;
        Task<T> callTask = call(workload.StoreOf(node).Locks).AsTask();
        while (!callTask.IsCompleted && IsProcessAlive)
        {
            await Task.WhenAny(callTask, workload.PauseAsync(PollMicros)).ConfigureAwait(false);
            SuspendCheckIfAssumptionsFail();
            onPoll?.Invoke();
        }
        if (callTask.IsCompletedSuccessfully)
            return await callTask.ConfigureAwait(false);
        if (!callTask.IsCompleted || callTask.IsCanceled || !_trustTracker.IsTrusted)
            return null;
        Exception error = callTask.Exception!.GetBaseException();
        return error is RaftKvException or ObjectDisposedException
            ? null
            : throw new SimulationException($"A request for lock {lockName} failed unexpectedly: {error}");
    }

    // Suspends the checks if the lock's assumptions fail: the clocks differ too much, or a diverged leader may expire the lease.
    private void SuspendCheckIfAssumptionsFail()
    {
        double clockScale = node.Conditions.TickMicros / (double)workload.TickMicros;
        _isExclusionCheckSuspended |= !_trustTracker.IsTrusted || !workload.AreAllMembersTrusted
            || clockScale * RelativeClockRateMin > workload.FastestClockScale;
    }
}
