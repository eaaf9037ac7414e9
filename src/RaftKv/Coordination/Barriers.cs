using System.Globalization;
using System.Text;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Distributed barriers. Participants wait until a given number of them has arrived, and then all continue.</summary>
public sealed class Barriers
{
    private readonly IKeyValueStore _store;
    private readonly TimeProvider _time;
    private readonly Func<string, WaitingLine> _line;

    internal Barriers(IKeyValueStore store, TimeProvider time, Func<string, WaitingLine> line) => (_store, _time, _line) = (store, time, line);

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
        Patience patience = new(_time, how.WaitTimeout);
        WaitingLine line = _line(name);
        while (true)
        {
            (Place? place, _) = await line.WaitAsync(LineRule.All, default, how.TimeToLive, patience, cancellationToken).InPlace();
            using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, place!.Lease.Ended);
            try
            {
                if (await HasMetAsync(name, line, place, participants, patience, either.Token).InPlace())
                    return;
            }
            catch (OperationCanceledException) when (either.IsCancellationRequested)
            {
                // If the place was lost, because the process stood still, another one is taken.
                cancellationToken.ThrowIfCancellationRequested();
            }
            finally
            {
                await place.LeaveAsync().InPlace();
            }
        }
    }

    // The key of the name itself holds the revision at which the last of those came who have gone on.
    private async ValueTask<bool> HasMetAsync(
        string name, WaitingLine line, Place place, int participants, Patience patience, CancellationToken cancellationToken)
    {
        KeyRange mark = KeyRange.Single(name);
        Transaction look = Transaction.Always(
            Operation.Range(mark), Operation.Range(line.Keys, new RangeOptions { SortBy = SortBy.CreateRevision, KeysOnly = true }));
        while (true)
        {
            TransactionResult seen = await _store.TransactAsync(look, cancellationToken).InPlace();
            KeyValue? last = ((RangeResult)seen.Results[0]).Items is [var found] ? found : null;
            long gone = last is null ? 0 : long.Parse(last.ValueText, CultureInfo.InvariantCulture);
            if (place.Revision <= gone)
                return true;
            List<KeyValue> present = await line.ContendersAsync((RangeResult)seen.Results[1], cancellationToken).InPlace();
            present.RemoveAll(pair => pair.CreateRevision <= gone);
            if (!present.Exists(pair => pair.CreateRevision == place.Revision))
                return false;
            if (present.Count >= participants)
            {
                // Of several who see that all are there, one says so.
                byte[] next = Encoding.UTF8.GetBytes(present[participants - 1].CreateRevision.ToString(CultureInfo.InvariantCulture));
                await _store.TryCommitAsync(
                    Transaction.When(Compare.ModRevision(mark).Equal(last?.ModRevision ?? 0)).Then(Operation.Put(mark.Start, next)),
                    cancellationToken).InPlace();
                continue;
            }
            if (patience.IsOver)
                throw HoldRules.TooLate($"Too few participants reached the barrier '{name}'", patience.Timeout, isOwn: false);
            await patience.UntilChangedAsync(_store, mark, seen.Revision, onlyDeletes: false, cancellationToken).InPlace();
        }
    }
}
