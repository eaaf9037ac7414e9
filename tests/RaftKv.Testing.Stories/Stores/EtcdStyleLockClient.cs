using System.Text;
using RaftKv.Raft;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;
using RaftKv.Transactions;

namespace RaftKv.Testing.Stores;

/// <summary>
/// A client that takes a lock as etcd's clients do. It creates a leased key under the lock's name, and the oldest key holds the lock. While the
/// client may assume that it holds the lock, no other client may hold it. Each holder's key must be newer than the previous holder's.
/// </summary>
/// <param name="workload">The workload that runs the client.</param>
/// <param name="lockName">The lock's name.</param>
/// <param name="leaseId">The lease's ID, which is never reused.</param>
/// <param name="ttlMillis">The lease's time to live.</param>
internal sealed class EtcdStyleLockClient(KeyValueWorkload workload, string lockName, long leaseId, long ttlMillis) : ILockHolder
{
    /// <summary>The prefix of the lock keys. It sorts after all keys that other clients read.</summary>
    public const string LockKeyPrefix = "~mutex/";

    private const long PollMicros = 100_000;

    private readonly LeaseRenewingClient _leaseClient = new(workload, leaseId, ttlMillis);
    private readonly string _key = FormattableString.Invariant($"{LockKeyPrefix}{lockName}/{leaseId:x}");
    private bool _isReleased;

    /// <summary>
    /// Whether a key begins with a tilde or belongs to the library. Such keys have their own checks, and are excluded from the history.
    /// </summary>
    public static bool IsExcludedFromHistory(string key) => key.StartsWith('~') || key.StartsWith("raftkv/", StringComparison.Ordinal);

    /// <summary>The create revision of the client's key.</summary>
    public long FencingToken { get; private set; }

    /// <inheritdoc/>
    public bool HoldsLock => !_isReleased && FencingToken > 0 && workload.VirtualNowMicros < _leaseClient.ValidUntilMicros;

    public async Task AcquireAndReleaseAsync(SimulatedNode node, SplittableRandom random)
    {
        if (!await _leaseClient.GrantAsync(node).ConfigureAwait(false))
            return;
        Transaction createKeyTransaction = Transaction.When(Compare.Version(_key).Equal(0)).Then(
            Operation.Put(_key, "", new PutOptions { Lease = leaseId }));
        if (await TryCallAsync(node, store => store.TransactAsync(createKeyTransaction)).ConfigureAwait(false) is null)
            return;
        while (workload.VirtualNowMicros < _leaseClient.ValidUntilMicros && !await TryAcquireAsync(node).ConfigureAwait(false))
        {
            await _leaseClient.CheckAliveUntilAsync(workload.VirtualNowMicros + PollMicros).ConfigureAwait(false);
            node = workload.NextMember(node);
            await _leaseClient.KeepAliveAsync(node).ConfigureAwait(false);
        }
        for (int renewalsLeft = random.Next(4); HoldsLock && renewalsLeft > 0; renewalsLeft--)
        {
            await _leaseClient.CheckAliveUntilAsync(workload.VirtualNowMicros + random.Next(ttlMillis * 600)).ConfigureAwait(false);
            await _leaseClient.KeepAliveAsync(node = workload.NextMember(node)).ConfigureAwait(false);
            await TryCallAsync(node, store => store.PutAsync(_key, "held", new PutOptions { KeepsLease = true })).ConfigureAwait(false);
        }
        _isReleased = true;
        if (random.Chance(0.5))
            await TryCallAsync(node, store => store.DeleteAsync(_key)).ConfigureAwait(false);
    }

    private async Task<bool> TryAcquireAsync(SimulatedNode node)
    {
        RangeOptions oldestKeyOptions = new() { SortBy = SortBy.CreateRevision, Limit = 1 };
        KeyRange waitQueueRange = KeyRange.Prefix(FormattableString.Invariant($"{LockKeyPrefix}{lockName}/"));
        RangeResult? rangeResult = await TryCallAsync(node, store => store.RangeAsync(waitQueueRange, oldestKeyOptions)).ConfigureAwait(false);
        if (rangeResult is not { Items: [var oldestWaiter] } || Encoding.UTF8.GetString(oldestWaiter.Key.Span) != _key
            || workload.VirtualNowMicros >= _leaseClient.ValidUntilMicros)
            return false;
        FencingToken = oldestWaiter.CreateRevision;
        workload.LockHolders.RecordAcquired(lockName, this);
        return true;
    }

    // Returns null if the call failed, or if the member is not trusted.
    private async Task<T?> TryCallAsync<T>(SimulatedNode node, Func<KeyValueStore, ValueTask<T>> call) where T : class
    {
        if (!node.IsWorking)
            return null;
        ResponseTrustTracker trustTracker = workload.CreateTrustTracker(node);
        Task<T> callTask = call(workload.StoreOf(node)).AsTask();
        await ((Task)callTask).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (callTask.IsCompletedSuccessfully)
            return trustTracker.IsTrusted ? await callTask.ConfigureAwait(false) : null;
        Exception error = callTask.Exception!.GetBaseException();
        bool isExpected = !trustTracker.IsTrusted || error is RaftKvException or ObjectDisposedException;
        return isExpected ? null : throw new SimulationException($"A request for lock {lockName} failed unexpectedly: {error}");
    }
}
