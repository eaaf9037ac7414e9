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
/// <param name="name">The lock's name.</param>
/// <param name="id">The lease's ID, which is never reused.</param>
/// <param name="millis">The lease's time to live.</param>
internal sealed class LeaseLock(KeyValueWorkload workload, string name, long id, long millis) : ILockHolder
{
    /// <summary>The prefix of the lock keys. It sorts after all keys that other clients read.</summary>
    public const string Prefix = "~mutex/";

    private const long LookMicros = 100_000;

    private readonly LeaseHolder _lease = new(workload, id, millis);
    private readonly string _key = FormattableString.Invariant($"{Prefix}{name}/{id:x}");
    private bool _isReleased;

    /// <summary>
    /// Whether a key begins with a tilde or belongs to the library. Such keys have their own checks, and are excluded from the history.
    /// </summary>
    public static bool Owns(string key) => key.StartsWith('~') || key.StartsWith("raftkv/", StringComparison.Ordinal);

    /// <summary>The create revision of the client's key.</summary>
    public long Token { get; private set; }

    /// <inheritdoc/>
    public bool Holds => !_isReleased && Token > 0 && workload.Now < _lease.LivesUntil;

    public async Task HoldAsync(SimulatedNode node, SplittableRandom random)
    {
        if (!await _lease.GrantAsync(node).ConfigureAwait(false))
            return;
        Transaction enter = Transaction.When(Compare.Version(_key).Equal(0)).Then(Operation.Put(_key, "", new PutOptions { Lease = id }));
        if (await AskAsync(node, store => store.TransactAsync(enter)).ConfigureAwait(false) is null)
            return;
        while (workload.Now < _lease.LivesUntil && !await TryTakeAsync(node).ConfigureAwait(false))
        {
            await _lease.WatchAsync(workload.Now + LookMicros).ConfigureAwait(false);
            node = workload.After(node);
            await _lease.KeepAliveAsync(node).ConfigureAwait(false);
        }
        for (int renewals = random.Next(4); Holds && renewals > 0; renewals--)
        {
            await _lease.WatchAsync(workload.Now + random.Next(millis * 600)).ConfigureAwait(false);
            await _lease.KeepAliveAsync(node = workload.After(node)).ConfigureAwait(false);
            await AskAsync(node, store => store.PutAsync(_key, "held", new PutOptions { KeepsLease = true })).ConfigureAwait(false);
        }
        _isReleased = true;
        if (random.Chance(0.5))
            await AskAsync(node, store => store.DeleteAsync(_key)).ConfigureAwait(false);
    }

    private async Task<bool> TryTakeAsync(SimulatedNode node)
    {
        RangeOptions first = new() { SortBy = SortBy.CreateRevision, Limit = 1 };
        KeyRange line = KeyRange.Prefix(FormattableString.Invariant($"{Prefix}{name}/"));
        RangeResult? found = await AskAsync(node, store => store.RangeAsync(line, first)).ConfigureAwait(false);
        if (found is not { Items: [var oldest] } || Encoding.UTF8.GetString(oldest.Key.Span) != _key || workload.Now >= _lease.LivesUntil)
            return false;
        Token = oldest.CreateRevision;
        workload.Take(name, this);
        return true;
    }

    // Returns null if the call failed, or if the member is not trusted.
    private async Task<T?> AskAsync<T>(SimulatedNode node, Func<KeyValueStore, ValueTask<T>> ask) where T : class
    {
        if (!node.IsWorking)
            return null;
        StateTrust trust = workload.Trust(node);
        Task<T> answer = ask(workload.Store(node)).AsTask();
        await ((Task)answer).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (answer.IsCompletedSuccessfully)
            return trust.IsGiven ? await answer.ConfigureAwait(false) : null;
        Exception refused = answer.Exception!.GetBaseException();
        bool mayRefuse = !trust.IsGiven || refused is RaftKvException or ObjectDisposedException;
        return mayRefuse ? null : throw new SimulationException($"Lock {name} was refused: {refused}");
    }
}
