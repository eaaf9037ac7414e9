using System.Globalization;
using RaftKv.Coordination;
using RaftKv.Raft;
using RaftKv.Simulator.Application;
using RaftKv.Testing.World;
using RaftKv.Transactions;

namespace RaftKv.Simulator.Workloads;

/// <summary>Bursts of shared and exclusive callers compete for one lock. Some holders revoke the lease of the next waiter.</summary>
/// <remarks>
/// Holders must exclude each other, and their writes must be in the order of their fencing tokens. A waiter whose key was deleted must not acquire
/// the lock with that key. Without faults, every caller must be served, and each process's exclusive callers in call order.
/// </remarks>
internal sealed class LockWorkload(SimulatedApplication app) : FeatureWorkload
{
    private const string Name = "~lock";

    // Idle leases are reused by holds with the same time to live. No other workload has this one, so revocations affect only this lock.
    private static readonly TimeSpan TimeToLive = TimeSpan.FromMilliseconds(2100);

    private readonly List<(Replica Replica, LockHandle Handle)> _holders = [];
    private readonly List<(bool IsShared, long Token, long Revision)> _writes = [];
    private readonly HashSet<long> _revokedLeases = [];
    private readonly HashSet<long> _deletedTokens = [];

    public static void Draw(WorkloadPlan plan)
    {
        plan.Enable();
        plan.Repeat(plan.Random.Chance(0.25) ? 1 : 0, $"burst {WaiterConcurrencyLimiter.AdmittedWaitersMax + 8}");
        plan.Repeat(1 + plan.Random.Next(3), "burst 4");
        plan.Repeat(plan.Random.Next(2), "revoke");
    }

    public override Task ActAsync(string[] words, Replica replica, SplittableRandom random) => words switch
    {
        ["burst", var callers] => BurstAsync(replica, int.Parse(callers, CultureInfo.InvariantCulture), random),
        ["revoke"] => Task.WhenAll(
            UseLockAsync(replica, isShared: false, handle => RevokeNextAsync(replica, handle)),
            UseLockAsync(replica, random.Chance(0.3)),
            UseLockAsync(app.Pick(replica, random), isShared: false)),
        _ => throw UnknownAction(words),
    };

    public override Task FinishAsync()
    {
        (long newest, long newestExclusive) = (0, 0);
        foreach ((bool isShared, long token, _) in _writes.OrderBy(static write => write.Revision))
        {
            app.Require(token > (isShared ? newestExclusive : newest), $"The holder with token {token} wrote after a later holder.");
            (newest, newestExclusive) = (Math.Max(newest, token), isShared ? newestExclusive : token);
        }
        return Task.CompletedTask;
    }

    private async Task BurstAsync(Replica replica, int callers, SplittableRandom random)
    {
        (long start, double sharedChance) = (app.Now, random.Chance(0.3) ? 0.8 : 0.2);
        bool[] modes = [.. Enumerable.Range(0, callers).Select(_ => random.Chance(sharedChance))];
        List<Task<long?>> calls = [.. modes.Select(isShared => UseLockAsync(replica, isShared))];
        for (int i = 0; i < 2; i++)
        {
            await replica.DelayAsync(random.Next(10));
            // The application's own keys under the lock's name are not waiters.
            await app.TryAsync(replica, async () => await replica.Store.PutAsync($"{Name}/record{app.Now}", ""));
            calls.Add(UseLockAsync(app.Pick(replica, random), random.Chance(sharedChance)));
        }
        long?[] tokens = await Task.WhenAll(calls);
        if (!app.MustServeSince(start) || _revokedLeases.Count > 0)
            return;
        long?[] exclusive = [.. tokens.Take(callers).Where((_, caller) => !modes[caller])];
        app.Require(!tokens.Take(callers).Contains(null), "A caller of a lock failed in a healthy cluster.");
        app.Require(exclusive.SequenceEqual(exclusive.Order()), "A process's callers were not served in call order.");
    }

    // Returns the fencing token, or null if a call failed.
    private async Task<long?> UseLockAsync(Replica replica, bool isShared, Func<LockHandle, Task>? work = null)
    {
        long? token = null;
        await app.TryAsync(replica, async () =>
        {
            LockOptions options = new() { Shared = isShared, TimeToLive = TimeToLive, WaitTimeout = Timeout.InfiniteTimeSpan };
            await using LockHandle handle = await replica.DecoratedStore.Locks.AcquireAsync(Name, options, replica.Aborting);
            RecordHolder(replica, handle);
            await (work?.Invoke(handle) ?? Task.CompletedTask);
            TransactionResult written = await handle.TransactAsync(Transaction.Always(Operation.Put("~guarded", "")));
            _writes.Add((isShared, handle.FencingToken, written.Revision));
            token = handle.FencingToken;
        });
        return token;
    }

    private void RecordHolder(Replica replica, LockHandle handle)
    {
        app.MarkExercised(ExercisedFeature.Locks);
        app.Require(!_deletedTokens.Contains(handle.FencingToken), $"The waiter with token {handle.FencingToken} holds the lock without a key.");
        _holders.Add((replica, handle));
        // A holder whose lease is revoked is notified only after the next holder has the lock.
        _holders.RemoveAll(holder => !holder.Replica.IsAlive || !holder.Handle.IsHeld || _revokedLeases.Contains(holder.Handle.WaitEntry.Lease.Id));
        if (app.Monitor.ClockRatesAgree && _holders.Count > 1 && _holders.Exists(static holder => !holder.Handle.IsShared))
        {
            app.Fail(
                $"The callers with tokens {string.Join(", ", _holders.Select(static holder => holder.Handle.FencingToken))} hold the lock together.");
        }
    }

    private async Task RevokeNextAsync(Replica replica, LockHandle handle)
    {
        await replica.DelayAsync(50);
        RangeOptions newerKeys = new() { SortBy = SortBy.CreateRevision, CreateRevisionMin = handle.FencingToken + 1 };
        if ((await replica.Store.RangeAsync(KeyRange.Prefix($"{Name}/"), newerKeys)).Items.FirstOrDefault(LockKeyMatcher.Matches) is not { } next)
            return;
        _revokedLeases.Add(next.Lease);
        await replica.Store.Leases.RevokeAsync(next.Lease);
        // If this holder's key still exists, the waiter's key was never the oldest.
        await handle.TransactAsync(Transaction.Always(Operation.Put("~guarded", "")));
        _deletedTokens.Add(next.CreateRevision);
    }
}
