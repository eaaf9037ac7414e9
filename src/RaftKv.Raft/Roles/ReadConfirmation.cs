using RaftKv.Raft.Messages;
using RaftKv.Raft.Reads;

namespace RaftKv.Raft.Roles;

/// <summary>
/// Confirms leadership for reads (thesis 6.4). If a quorum echoes a heartbeat round, no newer leader existed when the round started. Without this
/// check, a deposed leader could serve stale reads.
/// </summary>
internal sealed class ReadConfirmation(Protocol protocol, Replicator replicator, LeadershipTransfer transfer)
{
    private readonly LeaderLease _lease = new(protocol);
    private readonly LeaderReads _reads = new();

    /// <summary>The latest heartbeat round.</summary>
    public long Round { get; private set; } = 1;

    public ReadStatus Add(LeaderRead read)
    {
        if (_reads.Count >= protocol.Options.PendingReadsMax)
            return ReadStatus.Busy;
        if (MayServeByLease)
            Respond(read, protocol.Commit);
        else
            _reads.Add(read);
        return ReadStatus.Waiting;
    }

    /// <summary>
    /// Starts a round for the waiting reads, once an entry of this term is committed. Before that, the commit index may miss writes that earlier
    /// leaders acknowledged (Raft 8).
    /// </summary>
    public void Pump()
    {
        if (!_reads.CanStart || !protocol.HasCommittedInTerm)
            return;
        _reads.Start(Round + 1, protocol.Commit);
        NextRound();
    }

    /// <summary>Sends heartbeats with a new round number.</summary>
    public void NextRound()
    {
        Round++;
        if (protocol.Options.LeaseReads)
            _lease.Sent(Round);
        replicator.Heartbeat(Round);
        Confirm();
    }

    /// <summary>Completes the reads whose round a quorum has confirmed.</summary>
    public void Confirm()
    {
        if (_reads.Count == 0 && !protocol.Options.LeaseReads)
            return;
        long confirmed = replicator.ConfirmedRound(Round);
        if (protocol.Options.LeaseReads)
            _lease.Confirmed(confirmed);
        (List<LeaderRead> served, LogIndex index) = _reads.Confirmed(confirmed);
        foreach (LeaderRead read in served)
            Respond(read, index);
    }

    public void DropAll()
    {
        foreach (LeaderRead read in _reads.TakeAll())
        {
            if (read.From == protocol.Self)
                protocol.Outbox.Add(new ReadResult(read.Number, ReadOutcome.Dropped, default));
        }
    }

    public bool IsIdle => _reads.Count == 0;

    public void EndLease() => _lease.End();

    public bool MayServeByLease =>
        protocol.Options is { LeaseReads: true, CheckQuorum: true }
        && protocol.HasCommittedInTerm
        && !transfer.MayBeDeposed
        && _lease.IsHeld;

    private void Respond(LeaderRead read, LogIndex index)
    {
        if (read.From == protocol.Self)
        {
            protocol.Outbox.Add(new ReadResult(read.Number, ReadOutcome.Confirmed, index));
            return;
        }
        protocol.Send(new ReadIndexResponse
        {
            Header = protocol.HeaderTo(read.From),
            Session = read.Session,
            Sequence = read.Number,
            Index = index,
        });
    }
}
