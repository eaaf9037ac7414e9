using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Leases;

/// <summary>
/// Forwards lease requests from any member to the leader, and returns the responses. Datagrams can be lost, so a request without a response is sent
/// again to the current leader.
/// </summary>
internal sealed class LeaseRoute(IRaftNode node, LeaseKeeper keeper, TimeSpan timeout, TaskCreationOptions waiting)
{
    // Datagrams in flight. Requests that arrive meanwhile are batched into the next one.
    private const int QuestionsMax = 8;
    private const long MillisToAnswer = 600;

    private readonly Lock _lock = new();
    private readonly Queue<LocalLeaseCall> _open = new();
    private readonly Dictionary<long, Asked> _asked = [];
    private readonly Dictionary<NodeId, (long Number, RemoteLeaseCalls Calls)[]> _served = [];
    private readonly List<LocalLeaseCall> _unasked = [];

    // Datagrams that were repeated, until their requests have timed out. On a slow link, every response arrives after the repetition.
    private readonly Dictionary<long, Asked> _repeated = [];

    // Requests that a non-leader has rejected. They wait for the next tick, because an immediate retry would spin until there is a leader.
    private List<LocalLeaseCall> _later = [];

    // Numbers begin at random, because a response to this member's previous process may still arrive. See LeaseRouteTests.
    private long? _lastNumber;
    private bool _followsLeader;
    private Exception? _closedBy;

    private sealed record Asked(IReadOnlyList<LocalLeaseCall> Calls, long At);

    /// <summary>Sends a request about a lease to the leader.</summary>
    /// <exception cref="RaftKvException">No leader responded before the deadline, or the member stopped.</exception>
    public async ValueTask<LeaseAnswer> AskAsync(long id, bool keepsAlive, CancellationToken cancellationToken)
    {
        long deadline = node.Time.GetTimestamp() + (long)(timeout.TotalSeconds * node.Time.TimestampFrequency);
        LocalLeaseCall call = new(id, keepsAlive, deadline, waiting, AskAgain);
        lock (_lock)
        {
            if ((_closedBy ?? keeper.Fault) is { } reason)
                throw Failure(reason);
            _open.Enqueue(call);
        }
        if (!keeper.TryTake(call))
            Pass(call);
        return await call.Answer.WaitAsync(cancellationToken).InPlace();
    }

    /// <summary>Repeats requests without a response, and fails those past their deadline. Called several times a second.</summary>
    public void Tick() => Repeat(MillisToAnswer);

    /// <summary>Handles a datagram from another member.</summary>
    public void Hear(NodeId from, ReadOnlyMemory<byte> datagram)
    {
        (long number, List<(long Id, bool KeepsAlive)>? asked, List<LeaseAnswer>? answers) = LeaseMessage.Read(datagram);
        if (asked is not null)
            Serve(from, number, asked);
        else if (answers is not null)
            Take(number, answers);
    }

    /// <summary>Fails all pending requests, and rejects later ones.</summary>
    public void Close(Exception reason)
    {
        LocalLeaseCall[] open;
        lock (_lock)
        {
            _closedBy ??= reason;
            open = [.. _open];
            _open.Clear();
            _asked.Clear();
            _repeated.Clear();
            _unasked.Clear();
            _later.Clear();
        }
        foreach (LocalLeaseCall call in open)
            call.Fail(Failure(reason));
    }

    // Resends the pending requests to each new leader, until the member stops.
    private async Task FollowLeaderAsync()
    {
        try
        {
            LeaderChange change = await node.WaitForLeaderChangeAsync(known: null).InPlace();
            while (change.Reason != LeaderChangeReason.MemberStopped)
            {
                change = await node.WaitForLeaderChangeAsync(change).InPlace();
                if (change.Leader is not null && IsWaiting() && await keeper.IsConfirmedAsync().InPlace())
                    Repeat(millisMin: 0);
            }
        }
        catch (Exception e) when (e is NotSupportedException or ObjectDisposedException)
        {
            // The node is closed, or does not report changes. Tick repeats the requests.
        }
    }

    private bool IsWaiting()
    {
        lock (_lock)
            return _asked.Count + _unasked.Count + _later.Count > 0;
    }

    private void Repeat(long millisMin)
    {
        List<LocalLeaseCall> again;
        List<LocalLeaseCall> late = [];
        long now = node.Time.GetTimestamp();
        lock (_lock)
        {
            (again, _later) = (_later, []);
            again.AddRange(_unasked);
            _unasked.Clear();
            foreach ((long number, Asked asked) in _asked)
            {
                if (node.Time.GetElapsedTime(asked.At, now).TotalMilliseconds < millisMin)
                    continue;
                again.AddRange(asked.Calls);
                _asked.Remove(number);
                _repeated.Add(number, asked);
            }
            foreach ((long number, Asked asked) in _repeated)
            {
                if (node.Time.GetElapsedTime(asked.At, now) > timeout)
                    _repeated.Remove(number);
            }
            while (_open.TryPeek(out LocalLeaseCall? oldest) && (oldest.IsOver || oldest.Deadline <= now))
                late.Add(_open.Dequeue());
        }
        foreach (LocalLeaseCall call in late)
            call.Fail(TooLate());
        foreach (LocalLeaseCall call in again)
        {
            if (!call.IsOver && !keeper.TryTake(call))
                Pass(call);
        }
        Send();
    }

    private void AskAgain(LocalLeaseCall call)
    {
        lock (_lock)
            _later.Add(call);
    }

    private void Pass(LocalLeaseCall call)
    {
        lock (_lock)
            _unasked.Add(call);
        // Start following the leader only at the first request, because waiting for a leader would open a store that opens on demand.
        if (!Interlocked.Exchange(ref _followsLeader, true))
            _ = FollowLeaderAsync();
        Send();
    }

    private void Send()
    {
        while (node.Leader is { } leader && leader != node.Status.NodeId)
        {
            ReadOnlyMemory<byte> question;
            lock (_lock)
            {
                _unasked.RemoveAll(static call => call.IsOver);
                if (_unasked.Count == 0 || _asked.Count >= QuestionsMax)
                    return;
                List<LocalLeaseCall> calls = _unasked[..Math.Min(_unasked.Count, LeaseMessage.LeasesMax)];
                _unasked.RemoveRange(0, calls.Count);
                _lastNumber = (_lastNumber ?? node.DrawNumber() >> 1) + 1;
                _asked.Add(_lastNumber.Value, new Asked(calls, node.Time.GetTimestamp()));
                question = LeaseMessage.Question(_lastNumber.Value, calls);
            }
            node.SendDatagram(leader, question);
        }
    }

    // Keeps only a sender's latest datagrams. It has few in flight, so it has already resent any older request that is still pending.
    private void Serve(NodeId from, long number, List<(long Id, bool KeepsAlive)> asked)
    {
        RemoteLeaseCalls calls = new(asked, answers => node.SendDatagram(from, LeaseMessage.Answer(number, answers)));
        lock (_lock)
        {
            if (!_served.TryGetValue(from, out (long Number, RemoteLeaseCalls Calls)[]? served))
                _served.Add(from, served = new (long, RemoteLeaseCalls)[2 * QuestionsMax]);
            ref (long Number, RemoteLeaseCalls Calls) place = ref served[number & ((2 * QuestionsMax) - 1)];
            if (place.Calls is { } before)
                before.IsOver = true;
            place = (number, calls);
        }
        foreach (LeaseCall call in calls.Calls)
        {
            if (!keeper.TryTake(call))
                call.End(default);
        }
    }

    private void Take(long number, List<LeaseAnswer> answers)
    {
        Asked? asked;
        bool isRepeated;
        lock (_lock)
        {
            isRepeated = _repeated.Remove(number, out asked);
            if (!(isRepeated || _asked.Remove(number, out asked)) || asked!.Calls.Count != answers.Count)
                return;
        }
        for (int i = 0; i < answers.Count; i++)
        {
            if (!isRepeated || answers[i].Verdict != LeaseVerdict.AskAgain)
                asked.Calls[i].End(answers[i]);
        }
        Send();
    }

    private RaftKvException TooLate()
    {
        NodeId? leader = node.Leader;
        return leader is null
            ? new RaftKvException("No leader was known before the deadline; the lease is unchanged.", WriteOutcome.NotApplied)
            {
                Error = RaftKvError.NoLeader,
            }
            : new RaftKvException("The leader did not respond before the deadline; the lease may have been renewed.", WriteOutcome.Unknown, leader)
            {
                Error = RaftKvError.Timeout,
            };
    }

    private static RaftKvException Failure(Exception reason) => new(reason.Message, WriteOutcome.Unknown, null, reason)
    {
        Error = reason switch
        {
            RaftKvException known => known.Error,
            ObjectDisposedException => RaftKvError.Stopped,
            _ => RaftKvError.Faulted,
        },
    };
}
