using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Leases;

/// <summary>
/// Keeps the time of all leases while this member leads. Keeping one alive moves a deadline in memory; what a new leader would have to know, and
/// what has ended, goes through the log, many leases at a time.
/// </summary>
/// <remarks>
/// Nothing is answered and nothing ends before an entry of the own term is applied here, for only then all is known that others granted. That a lease
/// lives is told once a majority has confirmed, after the question came, that this member still leads: whoever leads next begins to count later. What
/// the log is told counts in this term alone, and one such entry is under way at a time, so that none overtakes another.
/// </remarks>
internal sealed class LeaseKeeper(
    IRaftNode node, StoreReader reader, Func<StoreCommand, ValueTask<StoreResult>> propose, int requestBytesMax, TimeProvider? given = null)
{

    // Their keys are deleted in one go, and what is committed behind waits.
    private const int EndingsMax = 1000;

    // Up to 200 KB, which holds up nobody for long.
    private readonly int _readingsMax = Math.Min(8000, (requestBytesMax - 32) / LeaseReading.BytesMax);
    private readonly Lock _lock = new();
    private readonly LeaseTime _time = given is null ? new(node.Time) : new(given, ContinuousClock.Instance);

    // The term in which this member leads and knows all leases, or is about to; null while it does not lead.
    private Term? _term;
    private LeaseTable? _table;
    private List<LeaseChange> _missed = [];

    // Until the table is there, or the log has said what became of a lease.
    private List<LeaseCall> _waiting = [];
    private List<LeaseCall> _unconfirmed = [];
    private List<LeaseCall> _untold = [];
    private bool _confirms;
    private bool _tells;

    /// <summary>How many leases it has ended because their time was over.</summary>
    public long Expired { get; private set; }

    /// <summary>A bug that keeps it from going on; null while there is none.</summary>
    public Exception? Fault { get; private set; }

    /// <summary>Whether the log is being told of leases, those that have ended among them.</summary>
    public bool IsTelling => Volatile.Read(ref _tells);

    /// <summary>Takes a question if this member leads.</summary>
    public bool TryTake(LeaseCall call)
    {
        // A new term ends the calls that wait, so it must begin before this one is taken.
        if (IsTermNew())
            GoOn();
        lock (_lock)
        {
            if (LeadsIn() is not { } term)
                return false;
            if (_table is null || _term != term)
                _waiting.Add(call);
            else
                Look(call, _table);
        }
        GoOn();
        return true;
    }

    /// <summary>Looks whether this member leads, and what has ended.</summary>
    public void Pass()
    {
        lock (_lock)
            _time.Pass();
        GoOn();
    }

    /// <summary>Takes what the machine did to leases, before anybody is told of it.</summary>
    public void Changed(IReadOnlyList<LeaseChange> changes)
    {
        lock (_lock)
        {
            if (_term is null)
                return;
            if (_table is null)
            {
                _missed.AddRange(changes);
                return;
            }
            long now = _time.Now();
            foreach (LeaseChange change in changes)
                _table.Take(change, now);
        }
    }

    private Term? LeadsIn() => node.Status is { StopReason: null, IsRebuilding: false, Raft: { Role: Role.Leader } raft } ? raft.Term : null;

    private bool IsTermNew()
    {
        lock (_lock)
            return LeadsIn() != _term;
    }

    // Begins whatever there is to do and is not under way. Nothing of it holds up the caller.
    private void GoOn()
    {
        List<LeaseCall> ended = [];
        Term? begun = null;
        bool confirms = false;
        bool tells = false;
        lock (_lock)
        {
            Term? leads = LeadsIn();
            if (leads != _term)
            {
                ended = Forget();
                _term = begun = leads;
            }
            if (_table is not null)
            {
                confirms = !_confirms && _unconfirmed.Count > 0;
                tells = !_tells && (_untold.Count > 0 || _table.IsDue(_time.Now()));
                _confirms |= confirms;
                _tells |= tells;
            }
        }
        End(ended, default);
        if (begun is { } term)
            Run(LearnAsync(term));
        if (confirms)
            Run(ConfirmAsync());
        if (tells)
            Run(TellAsync());
    }

    private void Run(Task work) => work.ContinueWith(
        failed => Fault = failed.Exception!.GetBaseException(),
        default,
        TaskContinuationOptions.OnlyOnFaulted | TaskContinuationOptions.ExecuteSynchronously,
        TaskScheduler.Default);

    // Another member leads, or this one in another term: all that waits is to be asked again.
    private List<LeaseCall> Forget()
    {
        List<LeaseCall> ended = [.. _waiting, .. _unconfirmed, .. _untold];
        (_table, _missed, _waiting, _unconfirmed, _untold) = (null, [], [], [], []);
        return ended;
    }

    private async Task LearnAsync(Term term)
    {
        try
        {
            // A leader confirms no read before it has committed an entry of its term.
            await reader.BarrierAsync(CancellationToken.None).InPlace();
            List<LeaseChange> leases = reader.Read(LeaseRecord.ReadAll);
            lock (_lock)
            {
                if (_term != term || _table is not null)
                    return;
                LeaseTable table = new();
                long now = _time.Now();
                foreach (LeaseChange change in leases.Concat(_missed))
                    table.Take(change, now);
                (_table, _missed) = (table, []);
                LookAgain(table);
            }
        }
        catch (Exception failed) when (failed is RaftKvException or ObjectDisposedException)
        {
            // The next pass begins anew, if this member leads then.
            lock (_lock)
                _term = _term == term && _table is null ? null : _term;
            return;
        }
        GoOn();
    }

    private void LookAgain(LeaseTable table)
    {
        List<LeaseCall> waiting = _waiting;
        _waiting = [];
        foreach (LeaseCall call in waiting)
        {
            if (!call.IsOver)
                Look(call, table);
        }
    }

    // That a lease is kept alive counts from here; that it was is told later.
    private void Look(LeaseCall call, LeaseTable table)
    {
        LeaseEntry? entry = table.Find(call.Id);
        if (entry is { IsEnding: true })
        {
            _waiting.Add(call);
            return;
        }
        if (entry is null || !call.KeepsAlive)
        {
            _unconfirmed.Add(call);
            return;
        }
        entry.Deadline = Math.Max(entry.Deadline, _time.Now() + entry.TimeToLive);
        (entry.IsWhole ? _unconfirmed : _untold).Add(call);
    }

    private async Task ConfirmAsync()
    {
        while (true)
        {
            List<LeaseCall> calls;
            Term? term;
            lock (_lock)
            {
                (calls, _unconfirmed, term) = (_unconfirmed, [], _term);
                if (calls.Count == 0)
                {
                    _confirms = false;
                    return;
                }
            }
            bool isConfirmed = await IsConfirmedAsync().InPlace();
            Answer(calls, isConfirmed ? term : null);
        }
    }

    /// <summary>Whether a quorum confirms the current leader before the request timeout.</summary>
    public async Task<bool> IsConfirmedAsync()
    {
        try
        {
            await node.ReadBarrierAsync().InPlace();
            return true;
        }
        catch (RaftKvException)
        {
            return false;       // the questions are asked again, until their deadline
        }
    }

    // The confirmation may be another leader's, who was asked in this one's place: it counts only if this member leads in the same term yet.
    private void Answer(List<LeaseCall> calls, Term? term)
    {
        LeaseAnswer[] answers = new LeaseAnswer[calls.Count];
        lock (_lock)
        {
            LeaseTable? table = term is not null && term == _term && term == LeadsIn() ? _table : null;
            long now = _time.Now();
            for (int i = 0; i < answers.Length && table is not null; i++)
            {
                LeaseEntry? entry = table.Find(calls[i].Id);
                answers[i] = entry is null
                    ? new LeaseAnswer(LeaseVerdict.NotFound, 0, 0)
                    : new LeaseAnswer(LeaseVerdict.Lives, entry.TimeToLive, Math.Max(0, entry.Deadline - now));
            }
        }
        for (int i = 0; i < answers.Length; i++)
            calls[i].End(answers[i]);
    }

    private static void End(List<LeaseCall> calls, in LeaseAnswer answer)
    {
        foreach (LeaseCall call in calls)
            call.End(answer);
    }

    private async Task TellAsync()
    {
        while (true)
        {
            List<LeaseReading> readings = [];
            List<LeaseCall> calls = [];
            HashSet<LeaseEntry> renewed = [];
            List<LeaseEntry> ending = [];
            Term? term;
            lock (_lock)
            {
                term = _term;
                if (_table is { } table)
                {
                    CollectRenewed(table, readings, calls, renewed);
                    CollectDue(table, readings, ending);
                }
                if (readings.Count == 0 && calls.Count == 0)
                {
                    _tells = false;
                    return;
                }
            }
            bool isTold = await IsToldAsync(term, readings).InPlace();
            lock (_lock)
                Settle(isTold && term == _term, renewed, ending);
            Answer(calls, isTold ? term : null);
            GoOn();
        }
    }

    private void CollectRenewed(LeaseTable table, List<LeaseReading> readings, List<LeaseCall> calls, HashSet<LeaseEntry> renewed)
    {
        while (calls.Count < _untold.Count && readings.Count < _readingsMax)
        {
            LeaseCall call = _untold[calls.Count];
            calls.Add(call);
            if (table.Find(call.Id) is { } entry && renewed.Add(entry))
                readings.Add(new LeaseReading(entry.Id, entry.Grant, entry.TimeToLive));
        }
        _untold.RemoveRange(0, calls.Count);
    }

    private void CollectDue(LeaseTable table, List<LeaseReading> readings, List<LeaseEntry> ending)
    {
        long now = _time.Now();
        while (readings.Count < _readingsMax && ending.Count < EndingsMax && table.TakeDue(now) is { } entry)
        {
            if (entry.Deadline <= now && _time.MayEnd)
            {
                entry.IsEnding = true;
                ending.Add(entry);
                readings.Add(new LeaseReading(entry.Id, entry.Grant, 0));
                continue;
            }
            if (entry.Deadline > now && entry.MustBeTold(now))
            {
                entry.Replicated = entry.Deadline - now;
                readings.Add(new LeaseReading(entry.Id, entry.Grant, entry.Replicated));
            }
            table.LookAgain(entry, entry.Deadline <= now ? now + LeaseTime.PassMillis : Math.Max(entry.Due, now + 1));
        }
    }

    private async Task<bool> IsToldAsync(Term? term, List<LeaseReading> readings)
    {
        if (term is not { } read || readings.Count == 0)
            return readings.Count == 0 && await IsConfirmedAsync().InPlace();
        try
        {
            return (await propose(new ReadLeasesCommand(read.Value, readings)).InPlace()).Status == StoreStatus.Applied;
        }
        catch (RaftKvException)
        {
            return false;
        }
    }

    // What should have ended and did not is looked at again. It may end yet, by the entry whose fate is unknown: who asks for it waits until then.
    private void Settle(bool isTold, HashSet<LeaseEntry> renewed, List<LeaseEntry> ending)
    {
        if (_table is not { } table)
            return;
        if (isTold)
        {
            Expired += ending.Count;
            foreach (LeaseEntry entry in renewed)
                entry.Replicated = entry.TimeToLive;
        }
        foreach (LeaseEntry entry in ending)
        {
            if (!entry.IsGone)
                table.LookAgain(entry, _time.Now() + LeaseTime.PassMillis);
        }
        LookAgain(table);
    }
}
