using System.Globalization;
using RaftKv.Commands;
using RaftKv.Coordination;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;
using RaftKv.Transactions;

namespace RaftKv.Testing.Stores;

/// <summary>
/// Writes through the APIs that are built on transactions, both embedded and remote, and records each reported outcome in an
/// <see cref="WriteOutcomeChecker"/>. Several callers act at once, so that they conflict and share batches.
/// </summary>
internal sealed class WriteOutcomeWorkload(KeyValueWorkload workload)
{
    private const int CallerCount = 3;

    // Enough concurrent reads that some of them share a request.
    private const int ConcurrentReadCount = Client.Calls.ReadBatcher.InFlightRequestsMax + 2;
    private const int OverloadMicrosMax = 2_500_000;
    private const string SharedKey = WriteOutcomeChecker.TrackedKeyPrefix + "shared";
    private const string UpdateCounterKey = WriteOutcomeChecker.TrackedKeyPrefix + "tally";

    // A response with a value of this size is too large for a session to keep.
    private const int LargeValueBytes = 1100;

    private static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(2);

    private readonly WriteOutcomeChecker _checker = new();

    // These clients live for the whole run, so that their sessions become old enough to be evicted.
    private readonly SimulatedRemoteClient?[] _remoteClients = new SimulatedRemoteClient?[CallerCount];

    public Task RunClientActionAsync(string client, SimulatedNode node, string writeKind, long stepNumber, SplittableRandom random)
    {
        if (writeKind == "overload")
        {
            node.OverloadedUntilMicros = workload.VirtualNowMicros + random.Next(OverloadMicrosMax);
            if (!workload.StoreFeatures.HasFlag(StoreFeatures.TightMemoryBudget))
                return Task.CompletedTask;
            // Only the short timeout can expire during the overload. Overload the next member too, because remote clients retry there.
            (workload.NextMember(node).OverloadedUntilMicros, writeKind) = (node.OverloadedUntilMicros, "put");
        }
        // Under the earlier formats, sparse slots make members differ, as they do in the releases that had those formats.
        if (writeKind == "sparse" && node.Requests!.Status.ActiveFormat.Machine < MachineFormat.Tenth)
            return Task.CompletedTask;
        if (writeKind == "compact")
            return WriteThenCompactAsync(client, node, stepNumber);
        return Task.WhenAll(Enumerable.Range(0, writeKind is "take" or "guarded" ? 1 : CallerCount).Select(callerIndex => WriteAndTrackOutcomeAsync(
            node, writeKind, FormattableString.Invariant($"{WriteOutcomeChecker.TrackedKeyPrefix}{writeKind}/{stepNumber}/"), callerIndex,
            random.Fork($"{callerIndex}"))));
    }

    public List<string> FindViolations(MvccStore store)
    {
        using MvccReadTransaction view = store.BeginRead();
        List<string> violations = [.. _checker.FindViolations(view)];
        long updateCount = WriteOutcomeChecker.CountPuts(view, WriteOutcomeChecker.TrackedKeyPrefix + "update/");
        if (updateCount > 0 && !workload.HasAnyMemberEverDiverged)
            workload.Cluster.ActiveCheckers.Add(typeof(WriteOutcomeChecker));
        if (!workload.HasAnyMemberEverDiverged && WriteOutcomeChecker.ReadNumber(view, UpdateCounterKey) is var total && total != updateCount)
        {
            violations.Add(
                $"optimistic transactions are not serializable: {updateCount} transactions have committed an increment, but the sum is {total}");
        }
        return violations;
    }

    private static string PadToLargeValue(long value) => value.ToString(CultureInfo.InvariantCulture).PadLeft(LargeValueBytes, '0');

    // Returns whether the store reported that the caller's writes were applied.
    private static async Task<bool> WriteAsync(IKeyValueStore store, string writeKind, string keyPrefix, string markerKey, int callerIndex)
    {
        switch (writeKind)
        {
            case "put":
                await store.PutAsync(markerKey, "").ConfigureAwait(false);
                return true;
            case "swap":
                long modRevision = (await store.GetAsync(SharedKey).ConfigureAwait(false))?.ModRevision ?? 0;
                Transaction compareAndSwap = Transaction.When(Compare.ModRevision(SharedKey).Equal(modRevision))
                    .Then(Operation.Get(SharedKey), Operation.Put(SharedKey, PadToLargeValue(modRevision)), Operation.Put(markerKey, ""))
                    .Else(Operation.Get(SharedKey));
                return (await store.TransactAsync(compareAndSwap).ConfigureAwait(false)).Succeeded;
            case "update":
                return await store.TransactAsync(async transaction =>
                {
                    transaction.Put(
                        UpdateCounterKey,
                        PadToLargeValue(WriteOutcomeChecker.ReadNumber(await transaction.GetAsync(UpdateCounterKey).ConfigureAwait(false)) + 1));
                    transaction.Put(markerKey, "");
                    return true;
                }).ConfigureAwait(false);
            case "count":
                await store.Counters.AddAsync(keyPrefix, IncrementOfCaller(callerIndex)).ConfigureAwait(false);
                return true;
            case "enqueue":
                await store.Queues.EnqueueAsync(markerKey, "item"u8.ToArray()).ConfigureAwait(false);
                return true;
            case "take":
                return await EnqueueAndTakeAsync(store, keyPrefix + "queue", markerKey).ConfigureAwait(false);
            case "guarded":
                return await WriteUnderLockAsync(store, keyPrefix + "lock", markerKey).ConfigureAwait(false);
            case "sparse":
                return await WriteToSparseSlotsAsync((KeyValueStore)store, markerKey, callerIndex).ConfigureAwait(false);
            default:
                throw new FormatException($"'{writeKind}' is not a valid kind of write.");
        }
    }

    // Each caller adds a different power of ten to a counter, so that one decimal digit counts its increments.
    private static long IncrementOfCaller(int callerIndex) => (long)Math.Pow(10, callerIndex);

    private static async Task<bool> EnqueueAndTakeAsync(IKeyValueStore store, string queue, string markerKey)
    {
        // If the enqueue fails, the take below just times out.
        Task enqueueTask = store.Queues.EnqueueAsync(queue, KeyRange.ToUtf8(PadToLargeValue(0))).AsTask();
        await enqueueTask.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (await TryAcquireAsync(
            store.Queues.TakeAsync(queue, new WaitOptions { TimeToLive = WaitLimit, WaitTimeout = WaitLimit })).ConfigureAwait(false)
            is not { } item)
        {
            return false;
        }
        await using (item.ConfigureAwait(false))
            await item.CompleteAsync([Operation.Put(markerKey, ""), Operation.Get(SharedKey)]).ConfigureAwait(false);
        return true;
    }

    private static async Task<bool> WriteUnderLockAsync(IKeyValueStore store, string name, string markerKey)
    {
        LockOptions options = new() { TimeToLive = WaitLimit, WaitTimeout = WaitLimit };
        if (await TryAcquireAsync(store.Locks.AcquireAsync(name, options)).ConfigureAwait(false) is not { } handle)
            return false;
        await using (handle.ConfigureAwait(false))
            await handle.TransactAsync(Transaction.Always(Operation.Put(markerKey, ""), Operation.Get(SharedKey))).ConfigureAwait(false);
        return true;
    }

    // Other callers have few writes in flight, so their sessions never outgrow the first block of slots.
    private static async Task<bool> WriteToSparseSlotsAsync(KeyValueStore store, string markerKey, int callerIndex)
    {
        long session = await TryAcquireAsync(store.OpenWriteSessionAsync()).ConfigureAwait(false);
        if (session == 0)
            return false;
        // Each member divides these concurrent writes into batches of its own. They change no key.
        await Task.WhenAll(Enumerable.Range(0, 4 + callerIndex).Select(block => TryAcquireAsync(store.WriteOnceAsync(
            Operation.Nested(Transaction.Always()), new WriteId(session, Slot: 100 * block, Sequence: 1))))).ConfigureAwait(false);
        WriteId id = new(session, Slot: 1000, Sequence: 1);
        // An attempt may have been applied before the session was evicted.
        return await store.WriteOnceAsync(Operation.Put(markerKey, ""), id).ConfigureAwait(false) is not null
            ? true
            : throw new RaftKvException("The session was evicted.", WriteOutcome.Unknown);
    }

    // Returns the default if the call fails. The caller then holds nothing, so an exception that reports the call as applied fails the run.
    private static async Task<T?> TryAcquireAsync<T>(ValueTask<T> acquisition)
    {
        try
        {
            return await acquisition.ConfigureAwait(false);
        }
        catch (RaftKvException error) when (error.Outcome != WriteOutcome.Applied)
        {
            return default;
        }
    }

    // A linearizable read must see an acknowledged write, at any member and after any number of retries.
    private async Task VerifyWriteIsVisibleAsync(SimulatedRemoteClient remoteClient, string markerKey)
    {
        try
        {
            if (await remoteClient.Client.GetAsync(markerKey).ConfigureAwait(false) is null && !workload.HasAnyMemberEverDiverged)
                throw new SimulationException($"A remote read missed the acknowledged write {markerKey}.");
        }
        catch (RaftKvException error) when (error.Outcome == WriteOutcome.NotApplied)
        {
            // No member served the read in time.
        }
    }

    // Writes and then compacts at once, so that a lagging member applies both in one batch, before any watch has seen the writes.
    private async Task WriteThenCompactAsync(string client, SimulatedNode node, long stepNumber)
    {
        for (int putNumber = 0; putNumber < 2; putNumber++)
            await workload.Calls.CallAndRecordAsync(client, node, FormattableString.Invariant($"put burst {stepNumber}.{putNumber}"))
                .ConfigureAwait(false);
        if (node.IsWorking && workload.CreateTrustTracker(node).IsTrusted)
            await workload.Calls.CompactAsync(node, workload.StoreOf(node).Status.Revision).ConfigureAwait(false);
    }

    private async Task WriteAndTrackOutcomeAsync(SimulatedNode node, string writeKind, string keyPrefix, int callerIndex, SplittableRandom random)
    {
        // An earlier caller's write may have crashed the member.
        if (!node.IsWorking)
            return;
        if (writeKind == "sessions")
        {
            await KeyValueWorkload.WaitForTaskOrProcessExitAsync(workload.StoreOf(node).OpenWriteSessionAsync().AsTask(), node).ConfigureAwait(false);
            return;
        }
        bool isRemote = writeKind is not ("take" or "guarded" or "sparse") && random.Chance(0.5);
        SimulatedRemoteClient? remoteClient = isRemote ? _remoteClients[callerIndex] ??= new SimulatedRemoteClient(workload, random) : null;
        ResponseTrustTracker trustTracker = workload.CreateTrustTracker(node);
        long untrustedCountBefore = remoteClient?.UntrustedResponseCount ?? 0;
        string markerKey = FormattableString.Invariant($"{keyPrefix}{callerIndex}");
        WriteOutcomeChecker.TrackedWrite trackedWrite = _checker.TrackWrite(
            $"the {(isRemote ? "remote" : "embedded")} write {markerKey}",
            view => writeKind == "count"
                ? WriteOutcomeChecker.ReadNumber(view, keyPrefix) / IncrementOfCaller(callerIndex) % 10
                : WriteOutcomeChecker.CountPuts(view, markerKey));
        Task<bool> writeTask = WriteAsync(
            remoteClient?.Client ?? (IKeyValueStore)workload.StoreOf(node), writeKind, keyPrefix, markerKey, callerIndex);
        await (remoteClient is null ? KeyValueWorkload.WaitForTaskOrProcessExitAsync(writeTask, node) : writeTask).ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing);
        bool isTrusted = remoteClient is null ? trustTracker.IsTrusted : remoteClient.UntrustedResponseCount == untrustedCountBefore;
        trackedWrite.ShouldCheck = () => isTrusted && !(writeKind == "count" && workload.HasAnyMemberEverDiverged);
        trackedWrite.Outcome = writeTask.Exception?.InnerException switch
        {
            null when writeTask.IsCompletedSuccessfully => await writeTask.ConfigureAwait(false) ? WriteOutcome.Applied : WriteOutcome.NotApplied,
            RaftKvException error => error.Outcome,
            null or ObjectDisposedException => WriteOutcome.Unknown,
            not SimulationException when workload.HasAnyMemberEverDiverged => WriteOutcome.Unknown,
            var unexpectedError => throw new SimulationException($"{trackedWrite.Description} failed: {unexpectedError}"),
        };
        if (remoteClient is not null && trackedWrite.Outcome == WriteOutcome.Applied)
            workload.Cluster.FeatureExercised?.Invoke(ExercisedFeature.Client);
        if (remoteClient is not null && isTrusted && trackedWrite.Outcome == WriteOutcome.Applied && writeKind is ("put" or "swap" or "update"))
            await Task.WhenAll(
                Enumerable.Range(0, ConcurrentReadCount).Select(_ => VerifyWriteIsVisibleAsync(remoteClient, markerKey))).ConfigureAwait(false);
    }
}
