using System.Globalization;
using RaftKv.Coordination;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;
using RaftKv.Transactions;

namespace RaftKv.Testing.Stores;

/// <summary>
/// Writes through the APIs that are built on transactions, both embedded and remote, and records each reported outcome in an
/// <see cref="OutcomeLedger"/>. Several callers act at once, so that they conflict and share batches.
/// </summary>
internal sealed class OutcomeWorkload(KeyValueWorkload workload)
{
    private const int Callers = 3;

    // Enough concurrent reads that some of them share a request.
    private const int Readers = Client.Calls.ReadBatcher.RequestsMax + 2;
    private const int OverloadMicrosMax = 2_500_000;
    private const string SharedKey = OutcomeLedger.Prefix + "shared";
    private const string TotalKey = OutcomeLedger.Prefix + "tally";

    // A response with a value of this size is too large for a session to keep.
    private const int LargeBytes = 1100;

    private static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(2);

    private readonly OutcomeLedger _ledger = new();

    // These clients live for the whole run, so that their sessions become old enough to be evicted.
    private readonly RemoteCaller?[] _clients = new RemoteCaller?[Callers];

    public Task ActAsync(string client, SimulatedNode node, string kind, long number, SplittableRandom random)
    {
        if (kind == "overload")
        {
            node.OverloadedUntilMicros = workload.Now + random.Next(OverloadMicrosMax);
            if (!workload.StoreFeatures.HasFlag(StoreFeatures.TightBudget))
                return Task.CompletedTask;
            // Only the short timeout can expire during the overload. Overload the next member too, because remote clients retry there.
            (workload.NextMember(node).OverloadedUntilMicros, kind) = (node.OverloadedUntilMicros, "put");
        }
        if (kind == "compact")
            return CompactNewestAsync(client, node, number);
        return Task.WhenAll(Enumerable.Range(0, kind is "take" or "guarded" ? 1 : Callers).Select(caller => CallAsync(
            node, kind, FormattableString.Invariant($"{OutcomeLedger.Prefix}{kind}/{number}/"), caller, random.Fork($"{caller}"))));
    }

    public List<string> FindViolations(MvccStore store)
    {
        using MvccReadTransaction view = store.BeginRead();
        List<string> violations = [.. _ledger.FindViolations(view)];
        long updates = OutcomeLedger.CountPuts(view, OutcomeLedger.Prefix + "update/");
        if (!workload.HasEverDiverged && OutcomeLedger.ReadNumber(view, TotalKey) is var total && total != updates)
        {
            violations.Add(
                $"optimistic transactions are not serializable: {updates} transactions have committed an increment, but the sum is {total}");
        }
        return violations;
    }

    private static string LargeValue(long number) => number.ToString(CultureInfo.InvariantCulture).PadLeft(LargeBytes, '0');

    // Returns whether the store reported that the caller's writes were applied.
    private static async Task<bool> WriteAsync(IKeyValueStore store, string kind, string action, string marker, int caller)
    {
        switch (kind)
        {
            case "put":
                await store.PutAsync(marker, "").ConfigureAwait(false);
                return true;
            case "swap":
                long modRevision = (await store.GetAsync(SharedKey).ConfigureAwait(false))?.ModRevision ?? 0;
                Transaction swap = Transaction.When(Compare.ModRevision(SharedKey).Equal(modRevision))
                    .Then(Operation.Get(SharedKey), Operation.Put(SharedKey, LargeValue(modRevision)), Operation.Put(marker, ""))
                    .Else(Operation.Get(SharedKey));
                return (await store.TransactAsync(swap).ConfigureAwait(false)).Succeeded;
            case "update":
                return await store.TransactAsync(async transaction =>
                {
                    transaction.Put(TotalKey, LargeValue(OutcomeLedger.ReadNumber(await transaction.GetAsync(TotalKey).ConfigureAwait(false)) + 1));
                    transaction.Put(marker, "");
                    return true;
                }).ConfigureAwait(false);
            case "count":
                await store.Counters.AddAsync(action, Digit(caller)).ConfigureAwait(false);
                return true;
            case "enqueue":
                await store.Queues.EnqueueAsync(marker, "item"u8.ToArray()).ConfigureAwait(false);
                return true;
            case "take":
                return await TakeAsync(store, action + "queue", marker).ConfigureAwait(false);
            case "guarded":
                return await WriteUnderLockAsync(store, action + "lock", marker).ConfigureAwait(false);
            default:
                throw new FormatException($"'{kind}' is not a valid kind of write.");
        }
    }

    // Each caller adds a different power of ten to a counter, so that one decimal digit counts its increments.
    private static long Digit(int caller) => (long)Math.Pow(10, caller);

    private static async Task<bool> TakeAsync(IKeyValueStore store, string queue, string marker)
    {
        // If the enqueue fails, the take below just times out.
        Task enqueued = store.Queues.EnqueueAsync(queue, KeyRange.Bytes(LargeValue(0))).AsTask();
        await enqueued.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (await TryAcquireAsync(
            store.Queues.TakeAsync(queue, new WaitOptions { TimeToLive = WaitLimit, WaitTimeout = WaitLimit })).ConfigureAwait(false)
            is not { } item)
        {
            return false;
        }
        await using (item.ConfigureAwait(false))
            await item.CompleteAsync([Operation.Put(marker, ""), Operation.Get(SharedKey)]).ConfigureAwait(false);
        return true;
    }

    private static async Task<bool> WriteUnderLockAsync(IKeyValueStore store, string name, string marker)
    {
        LockOptions options = new() { TimeToLive = WaitLimit, WaitTimeout = WaitLimit };
        if (await TryAcquireAsync(store.Locks.AcquireAsync(name, options)).ConfigureAwait(false) is not { } handle)
            return false;
        await using (handle.ConfigureAwait(false))
            await handle.TransactAsync(Transaction.Always(Operation.Put(marker, ""), Operation.Get(SharedKey))).ConfigureAwait(false);
        return true;
    }

    // Returns the default if the call fails. The caller then holds nothing, so an exception that reports the call as applied fails the run.
    private static async Task<T?> TryAcquireAsync<T>(ValueTask<T> acquisition)
    {
        try
        {
            return await acquisition.ConfigureAwait(false);
        }
        catch (RaftKvException failed) when (failed.Outcome != WriteOutcome.Applied)
        {
            return default;
        }
    }

    // A linearizable read must see an acknowledged write, at any member and after any number of retries.
    private async Task ReadBackAsync(RemoteCaller caller, string marker)
    {
        try
        {
            if (await caller.Client.GetAsync(marker).ConfigureAwait(false) is null && !workload.HasEverDiverged)
                throw new SimulationException($"A remote read missed the acknowledged write {marker}.");
        }
        catch (RaftKvException failed) when (failed.Outcome == WriteOutcome.NotApplied)
        {
            // No member served the read in time.
        }
    }

    // Writes and then compacts at once, so that a lagging member applies both in one batch, before any watch has seen the writes.
    private async Task CompactNewestAsync(string client, SimulatedNode node, long number)
    {
        for (int put = 0; put < 2; put++)
            await workload.CallAsync(client, node, FormattableString.Invariant($"put burst {number}.{put}")).ConfigureAwait(false);
        if (node.IsWorking && workload.TrackTrust(node).IsTrusted)
            await workload.CompactAsync(node, workload.Store(node).Status.Revision).ConfigureAwait(false);
    }

    private async Task CallAsync(SimulatedNode node, string kind, string action, int caller, SplittableRandom random)
    {
        // An earlier caller's write may have crashed the member.
        if (!node.IsWorking)
            return;
        if (kind == "sessions")
        {
            await KeyValueWorkload.WaitOrExitAsync(workload.Store(node).OpenWriteSessionAsync().AsTask(), node).ConfigureAwait(false);
            return;
        }
        bool isRemote = kind is not ("take" or "guarded") && random.Chance(0.5);
        RemoteCaller? client = isRemote ? _clients[caller] ??= new RemoteCaller(workload, random) : null;
        StateTrust trust = workload.TrackTrust(node);
        long untrustedBefore = client?.MisleadingResponses ?? 0;
        string marker = FormattableString.Invariant($"{action}{caller}");
        OutcomeLedger.Entry entry = _ledger.Begin(
            $"the {(isRemote ? "remote" : "embedded")} write {marker}",
            view => kind == "count" ? OutcomeLedger.ReadNumber(view, action) / Digit(caller) % 10 : OutcomeLedger.CountPuts(view, marker));
        Task<bool> writing = WriteAsync(client?.Client ?? (IKeyValueStore)workload.Store(node), kind, action, marker, caller);
        await (client is null ? KeyValueWorkload.WaitOrExitAsync(writing, node) : writing).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        bool isTrusted = client is null ? trust.IsTrusted : client.MisleadingResponses == untrustedBefore;
        entry.ShouldCheck = () => isTrusted && !(kind == "count" && workload.HasEverDiverged);
        entry.Outcome = writing.Exception?.InnerException switch
        {
            null when writing.IsCompletedSuccessfully => await writing.ConfigureAwait(false) ? WriteOutcome.Applied : WriteOutcome.NotApplied,
            RaftKvException failed => failed.Outcome,
            null or ObjectDisposedException => WriteOutcome.Unknown,
            not SimulationException when workload.HasEverDiverged => WriteOutcome.Unknown,
            var unexpected => throw new SimulationException($"{entry.Description} failed: {unexpected}"),
        };
        if (client is not null && entry.Outcome == WriteOutcome.Applied)
            workload.Cluster.FeatureExercised?.Invoke(Feature.Client);
        if (client is not null && isTrusted && entry.Outcome == WriteOutcome.Applied && kind is ("put" or "swap" or "update"))
            await Task.WhenAll(Enumerable.Range(0, Readers).Select(_ => ReadBackAsync(client, marker))).ConfigureAwait(false);
    }
}
