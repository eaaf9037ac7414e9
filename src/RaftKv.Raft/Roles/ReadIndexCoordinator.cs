using RaftKv.Raft.Messages;
using RaftKv.Raft.Reads;

namespace RaftKv.Raft.Roles;

/// <summary>
/// Confirms leadership for reads (thesis 6.4). If a quorum echoes a heartbeat round, no newer leader existed when the round started. Without this
/// check, a deposed leader could serve stale reads.
/// </summary>
internal sealed class ReadIndexCoordinator(Protocol protocol, LogReplicator replicator, LeadershipTransfer leadershipTransfer)
{
    private readonly LeaderLease _lease = new(protocol);
    private readonly LeaderReadQueue _reads = new();

    /// <summary>The latest heartbeat round.</summary>
    public long HeartbeatRound { get; private set; } = 1;

    public ReadStatus AddRead(LeaderReadRequest read)
    {
        if (_reads.Count >= protocol.Options.PendingReadsMax)
            return ReadStatus.Busy;
        if (MayServeLeaseReads)
            Respond(read, protocol.CommitIndex);
        else
            _reads.Add(read);
        return ReadStatus.Waiting;
    }

    /// <summary>
    /// Starts a round for the waiting reads, once an entry of this term is committed. Before that, the commit index may miss writes that earlier
    /// leaders acknowledged (Raft 8).
    /// </summary>
    public void StartRoundForWaitingReads()
    {
        if (!_reads.CanStartHeartbeatRound || !protocol.HasCommittedInTerm)
            return;
        _reads.StartRound(HeartbeatRound + 1, protocol.CommitIndex);
        StartHeartbeatRound();
    }

    /// <summary>Sends heartbeats with a new round number.</summary>
    public void StartHeartbeatRound()
    {
        HeartbeatRound++;
        if (protocol.Options.LeaseReads)
            _lease.OnHeartbeatRoundSent(HeartbeatRound);
        replicator.BroadcastHeartbeat(HeartbeatRound);
        CompleteConfirmedReads();
    }

    /// <summary>Completes the reads whose round a quorum has confirmed.</summary>
    public void CompleteConfirmedReads()
    {
        if (_reads.Count == 0 && !protocol.Options.LeaseReads)
            return;
        long confirmedRound = replicator.QuorumConfirmedHeartbeatRound(HeartbeatRound);
        if (protocol.Options.LeaseReads)
            _lease.OnHeartbeatRoundConfirmed(confirmedRound);
        (List<LeaderReadRequest> confirmedReads, LogIndex readIndex) = _reads.TakeConfirmed(confirmedRound);
        foreach (LeaderReadRequest read in confirmedReads)
            Respond(read, readIndex);
    }

    public void DropPendingReads()
    {
        foreach (LeaderReadRequest read in _reads.TakeAll())
        {
            if (read.From == protocol.Self)
                protocol.Outbox.Add(new ReadResult(read.RequestNumber, ReadOutcome.Dropped, default));
        }
    }

    public bool IsIdle => _reads.Count == 0;

    public void RevokeLease() => _lease.Revoke();

    public bool MayServeLeaseReads =>
        protocol.Options is { LeaseReads: true, CheckQuorum: true }
        && protocol.HasCommittedInTerm
        && !leadershipTransfer.HasEverSentTimeoutNow
        && _lease.IsHeld;

    private void Respond(LeaderReadRequest read, LogIndex readIndex)
    {
        if (read.From == protocol.Self)
        {
            protocol.Outbox.Add(new ReadResult(read.RequestNumber, ReadOutcome.Confirmed, readIndex));
            return;
        }
        protocol.Send(new ReadIndexResponse
        {
            Header = protocol.HeaderTo(read.From),
            Session = read.SessionId,
            Sequence = read.RequestNumber,
            Index = readIndex,
        });
    }
}
