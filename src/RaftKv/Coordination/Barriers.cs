using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Distributed barriers. Participants wait until a given number of them has arrived, and then all continue.</summary>
public sealed class Barriers
{
    private readonly IKeyValueStore _store;
    private readonly TimeProvider _time;
    private readonly Func<string, WaitQueue> _line;

    internal Barriers(IKeyValueStore store, TimeProvider time, Func<string, WaitQueue> line) => (_store, _time, _line) = (store, time, line);

    /// <summary>Arrives at a barrier and waits for the other participants. The barrier can be reused afterward.</summary>
    /// <param name="name">The barrier's name.</param>
    /// <param name="participants">The number of participants to wait for. All callers must pass the same number.</param>
    /// <param name="options">How long to wait, and how soon a crashed participant stops counting as arrived.</param>
    /// <param name="cancellationToken">Cancels the wait. The caller then no longer counts as arrived.</param>
    /// <exception cref="RaftKvException">
    /// Too few participants arrived within <see cref="WaitOptions.WaitTimeout"/> (<see cref="RaftKvError.Timeout"/>), or the cluster is unavailable.
    /// </exception>
    /// <exception cref="InvalidRequestException">An argument is out of range.</exception>
    public async ValueTask SignalAndWaitAsync(
        string name, int participants, WaitOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        HoldRules.CheckCount(participants, nameof(participants));
        WaitOptions how = options ?? WaitOptions.Default;
        HoldRules.Check(how);
        WaitDeadline deadline = new(_time, how.WaitTimeout);
        WaitQueue line = _line(name);
        while (true)
        {
            (Place? place, _) = await line.WaitAsync(WaitRule.Unlimited, default, how.TimeToLive, deadline, cancellationToken).InPlace();
            using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, place!.Lease.Ended);
            try
            {
                if (await HasMetAsync(name, line, place, participants, deadline, either.Token).InPlace())
                    return;
            }
            catch (OperationCanceledException) when (either.IsCancellationRequested)
            {
                // The lease was lost, for example during a process pause, so the caller arrives again.
                cancellationToken.ThrowIfCancellationRequested();
            }
            finally
            {
                await place.LeaveAsync().InPlace();
            }
        }
    }

    // Returns false if the caller's key was deleted before the barrier opened.
    private async ValueTask<bool> HasMetAsync(
        string name, WaitQueue line, Place place, int participants, WaitDeadline deadline, CancellationToken cancellationToken)
    {
        Transaction read = Transaction.When(place.Guard, place.LeaseGuard);
        RangeOptions count = new() { CountOnly = true };
        Operation[] reads = [Operation.Get(name), Operation.Range(BarrierMarker.FallbackKey(name)), Operation.Range(line.Keys, count)];
        for (bool isLate = false; ;)
        {
            TransactionResult seen = await _store.TransactAsync(read.Then(reads).Else(reads), cancellationToken).InPlace();
            (KeyValue? primary, KeyValue? fallback) = (Single(seen.Results[0]), Single(seen.Results[1]));
            BarrierMarker marker = new(name, primary, fallback);
            if (place.Revision <= marker.Passed)
                return true;
            if (!seen.Succeeded)
                return false;
            // Only the last arrivals list the participants. The count is an upper bound, because it includes other keys under the name.
            if (((RangeResult)seen.Results[2]).Count - (fallback is null ? 0 : 1) >= participants
                && await TryOpenAsync(line, marker, participants, cancellationToken).InPlace())
                continue;
            if (isLate)
                throw HoldRules.TooLate($"Too few participants reached the barrier '{name}'", deadline.Timeout, isOwn: false);
            // After the timeout the marker is read once more, because others may have opened the barrier and left since the last read.
            isLate = deadline.IsOver;
            await deadline.UntilAsync(cancel => Changes.NextOfAnyAsync(_store, marker.Keys, seen.Revision, cancel), cancellationToken).InPlace();
        }
    }

    // Lets all complete groups of participants pass. Returns false if no group is complete.
    private async ValueTask<bool> TryOpenAsync(WaitQueue line, BarrierMarker marker, int participants, CancellationToken cancellationToken)
    {
        RangeOptions waiting = new() { SortBy = SortBy.CreateRevision, KeysOnly = true, CreateRevisionMin = marker.Passed + 1 };
        RangeResult found = await _store.RangeAsync(line.Keys, waiting, cancellationToken).InPlace();
        List<KeyValue> present = await line.ContendersAsync(found, cancellationToken).InPlace();
        int passing = present.Count / participants * participants;
        if (passing > 0)
            await marker.AdvanceAsync(_store, line, present[passing - 1].CreateRevision, cancellationToken).InPlace();
        return passing > 0;
    }

    private static KeyValue? Single(OperationResult read) => ((RangeResult)read).Items is [var pair] ? pair : null;
}
