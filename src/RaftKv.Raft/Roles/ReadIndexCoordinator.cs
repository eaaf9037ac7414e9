using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;
using RaftKv.Raft.Reads;

namespace RaftKv.Raft.Roles;

/// <summary>
/// Confirms leadership for reads (thesis 6.4). If a quorum echoes a heartbeat round, no newer leader existed when the round started. Without this
/// check, a deposed leader could serve stale reads.
/// </summary>
internal sealed class ReadIndexCoordinator(
    Protocol protocol, LogReplicator replicator, LeadershipTransfer leadershipTransfer, DurabilityReporter reporter)
{
    private readonly LeaderLease _lease = new(protocol);
    private readonly LeaderReadQueue _reads = new((round, commitIndex, reportedIndex) =>
    {
        // A follower may have acknowledged a reported entry before the reads began. They wait until this leader knows that it is committed.
        LogIndex readIndex = LogIndex.Max(commitIndex, reporter.FindCommitIndexMax(round, reportedIndex));
        return readIndex <= protocol.CommitIndex ? readIndex : null;
    });

    private Action<LeaderReadRequest, LogIndex>? _respond;
    private bool _isRoundAwaitingCommit;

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

    /// <summary>Accepts another member's reads. They wait for a round unless their request is confirmation enough.</summary>
    public ReadStatus AddForwardedReads(ReadIndexRequest request)
    {
        LeaderReadRequest read = new(request.From, request.Session, request.Sequence);
        if (!IsConfirmedBySender(request))
            return AddRead(read);
        if (protocol.ReportedIndex > protocol.CommitIndex)
            return reporter.TryRespondWithReport(read) ? ReadStatus.Waiting : AddRead(read);
        Respond(read, protocol.CommitIndex);
        return ReadStatus.Waiting;
    }

    /// <summary>
    /// Starts a round for the waiting reads, once an entry of this term is committed. Before that, the commit index may miss writes that earlier
    /// leaders acknowledged (Raft 8).
    /// </summary>
    public void StartRoundForWaitingReads()
    {
        if (!_reads.CanStartRound(protocol.ReadRoundsInFlightMax) || !protocol.HasCommittedInTerm)
            return;
        _reads.StartRound(HeartbeatRound + 1, protocol.CommitIndex, protocol.ReportedIndex);
        // A learner's response confirms nothing. If a learner is promoted meanwhile, the next periodic round reaches it.
        StartHeartbeatRound(includesLearners: false);
    }

    /// <summary>Sends heartbeats with a new round number.</summary>
    public void StartHeartbeatRound(bool includesLearners = true)
    {
        HeartbeatRound++;
        if (protocol.Options.LeaseReads)
            _lease.OnHeartbeatRoundSent(HeartbeatRound);
        replicator.BroadcastHeartbeat(HeartbeatRound, includesLearners);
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
        _isRoundAwaitingCommit = !_reads.CompleteThrough(confirmedRound, _respond ??= Respond);
    }

    /// <summary>Completes the confirmed reads that waited for a reported entry, if that has been committed since.</summary>
    public void CompleteReadsAwaitingCommit()
    {
        if (_isRoundAwaitingCommit)
            CompleteConfirmedReads();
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

    // The sender and this leader were both in this term after the sender's reads began. If the two are a quorum, no newer leader existed then. That
    // proves nothing about any other read, because the request may have been delayed. Searches: the files reads_*.
    private bool IsConfirmedBySender(ReadIndexRequest request) =>
        protocol.HasCommittedInTerm && HasRecordedDisk(request) && FormsQuorumWith(request.From);

    // A member that lost its disk may have forgotten a newer term. Configuration.Admits is too weak here, because it accepts an unknown identity.
    private bool HasRecordedDisk(ReadIndexRequest request) =>
        request.Incarnation != 0 && protocol.Configuration.IncarnationOf(request.From) == request.Incarnation;

    private bool FormsQuorumWith(NodeId sender)
    {
        ReadOnlySpan<Ballot> ballots = [new(protocol.Self, Granted: true), new(sender, Granted: true)];
        return JointQuorum.VoteResult(protocol.Configuration, ballots) == VoteResult.Won;
    }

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
