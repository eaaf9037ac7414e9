using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Node.Telemetry;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Ends the attempts whose claims this process has lost, so that they are not mistaken for crashes.</summary>
/// <remarks>
/// A claim counts its attempt in advance, because a process that dies writes nothing more. One that survives corrects the record when it reaches the
/// store again. Another consumer may by then have delayed the item or made it a dead letter, which is undone. Once a later attempt has started, the
/// record stays as it is.
/// </remarks>
/// <param name="context">The store.</param>
/// <param name="keyLayout">The queue.</param>
/// <param name="onReady">Called with the ID of an item that this process has made ready.</param>
/// <param name="onUncounting">Called with an item's ID and the number of its attempt, before that attempt is taken back.</param>
internal sealed class UnfinishedAttemptResolver(
    QueueContext context, QueueKeyLayout keyLayout, Action<string> onReady, Action<string, int> onUncounting)
{
    // After so long, other consumers have retried the item.
    private static readonly TimeSpan RetryTimeMax = TimeSpan.FromHours(1);

    public Action<string> OnReady => onReady;

    /// <summary>Ends a claim, and stores a record in place of its attempt.</summary>
    /// <returns>The outcome of the release, and a task that completes when the record is stored or cannot be. The task does not fail.</returns>
    public async ValueTask<(ReleaseOutcome Outcome, Task Resolved)> ReleaseAsync(
        ClaimedItem claimedItem, DeliveryAttemptRecord record, params Operation[] extraWrites)
    {
        using ReservedSpaceAccessScope reserveScope = new(ReservedSpaceAccessReason.CleanupStep);
        (ReadyQueueItem item, WaitQueueEntry claim) = claimedItem;
        bool isStored = false;
        ReleaseOutcome outcome = await claim.ReleaseAsync(commitDeletion: CommitDeletionAsync).InPlace();
        if (outcome == ReleaseOutcome.ReleasedBefore)
            return (outcome, Task.CompletedTask);
        onReady(item.Id);
        return (outcome, isStored ? Task.CompletedTask : ResolveAsync(outcome == ReleaseOutcome.Released ? [] : [claim.Lease.Id], [(item, record)]));

        async ValueTask<bool> CommitDeletionAsync(Transaction deletion)
        {
            if (item.Ticket is not null)
                deletion = deletion.Then(Operation.Delete(keyLayout.Groups.RunningKeyOf(item.Id)));
            try
            {
                Transaction release = deletion.Then([keyLayout.OperationToStoreAttempts(item.Id, record), .. extraWrites]);
                return isStored = await context.Store.TryCommitAsync(release).InPlace() is null or { Succeeded: true };
            }
            catch (RaftKvException refusal) when (refusal.Error == RaftKvError.NoSpace)
            {
                return await context.Store.TryCommitAsync(deletion).InPlace() is null or { Succeeded: true };
            }
        }
    }

    /// <summary>Retries through an outage until the records are stored. It does not fail.</summary>
    /// <param name="leaseIds">The leases that the claims may still have.</param>
    /// <param name="attempts">Each item as it was before its claim, and the record to store.</param>
    public async Task ResolveAsync(long[] leaseIds, (ReadyQueueItem Item, DeliveryAttemptRecord Record)[] attempts)
    {
        TraceSuppressor.Suppress();
        using ReservedSpaceAccessScope reserveScope = new(ReservedSpaceAccessReason.CleanupStep);
        KeyRange[] claimKeys = [.. attempts.Select(attempt => keyLayout.Claims.SingleKeyRange(attempt.Item.Id))];
        for (WaitDeadline deadline = new(context.TimeProvider, RetryTimeMax); !deadline.IsExpired;)
        {
            try
            {
                // After this, a claim that is still in flight is rejected.
                await Task.WhenAll(leaseIds.Select(leaseId => RevokeAsync(leaseId, claimKeys))).InPlace();
                await Task.WhenAll(attempts.Select(attempt => StoreRecordAsync(attempt.Item, attempt.Record))).InPlace();
                return;
            }
            catch (Exception failure) when (TransientFailureClassifier.IsRequestFailure(failure))
            {
                // If the store is closed or denies access, the attempts count, as after a crash.
                if (!TransientFailureClassifier.IsTransient(failure))
                    return;
            }
            await context.Probe.WaitUntilAvailableAsync(keyLayout.PausedKey, StoreProbe.RetryInterval, deadline: deadline).InPlace();
        }
    }

    private async Task RevokeAsync(long leaseId, KeyRange[] claimKeys)
    {
        try
        {
            await context.LeasePool.RevokeAsync(leaseId, claimKeys).InPlace();
        }
        catch (RaftKvException missing) when (missing.Error == RaftKvError.LeaseNotFound)
        {
            // The lease has expired.
        }
    }

    private async Task StoreRecordAsync(ReadyQueueItem item, DeliveryAttemptRecord record)
    {
        (string id, int attempt) = (item.Id, item.Attempts!.Value.ForNextAttempt().Count);
        KeyRange[] keys = [keyLayout.Claims.SingleKeyRange(id), keyLayout.Attempts.SingleKeyRange(id), keyLayout.DeadLetters.SingleKeyRange(id)];
        Transaction readTransaction = Transaction.Always([.. keys.Select(static key => Operation.Range(key))]);
        // Another consumer changes these keys at most three times before the attempt is no longer the last one.
        for (int round = 0; round < 4; round++)
        {
            KeyValue?[] pairs = [.. (await context.Store.TransactAsync(readTransaction).InPlace()).Results
                .Select(static result => ((RangeResult)result).Items.SingleOrDefault())];
            (KeyValue? claim, bool isDead) = (pairs[0], pairs[2] is not null);
            DeliveryAttemptRecord stored = DeliveryAttemptRecord.Decode(pairs[2] ?? pairs[1]);
            bool isUnresolved = stored.Reason == DeliveryAttemptRecord.UnfinishedAttemptReason || (stored.IsUnfinished && claim is null);
            if (stored.Count != attempt || !isUnresolved || (isDead && record.Count == attempt))
                return;
            if (record.Count < attempt)
                onUncounting(id, attempt);
            Transaction correction = Transaction
                .When([.. keys.Zip(pairs, static (key, pair) => Compare.ModRevision(key).Equal(pair?.ModRevision ?? 0))])
                .Then(Operation.Delete(keys[0]), keyLayout.OperationToStoreAttempts(id, record), Operation.Delete(keys[2]));
            if (item.Ticket is not null && (isDead || record.Count == 0))
                correction = correction.Then(keyLayout.Groups.Blockers.CreateDeleteOperation(id));
            if (await context.Store.TryCommitAsync(correction).InPlace() is null or { Succeeded: true })
            {
                onReady(id);
                return;
            }
        }
    }
}
