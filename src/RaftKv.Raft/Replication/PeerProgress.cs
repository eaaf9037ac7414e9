namespace RaftKv.Raft.Replication;

/// <summary>The leader's replication state for one peer (nextIndex and matchIndex in Raft figure 2).</summary>
/// <remarks>
/// In Probe, the leader sends one message and waits for the response or the next heartbeat. In Replicate, it streams entries optimistically, up to
/// the in-flight limit. In Snapshot, it sends no entries until the snapshot is installed, fails or times out. Match is always less than Next.
/// </remarks>
internal sealed class PeerProgress(NodeId id, LogIndex nextIndex, RaftOptions options)
{
    private WriteLatencyEstimator _ackLatency;

    public NodeId Id { get; } = id;

    public PeerState State { get; private set; }

    public LogIndex MatchIndex { get; private set; }

    public LogIndex NextIndex { get; private set; } = nextIndex;

    public InflightWindow Inflight { get; } = new(options.InflightMessagesMax, options.InflightBytesMax);

    /// <summary>Whether the peer is a witness in the current configuration.</summary>
    public bool IsWitness { get; set; }

    /// <summary>The disk identity that the peer reports, or 0 before its first response.</summary>
    public long Incarnation { get; set; }

    /// <summary>Whether the peer has responded since the last quorum check.</summary>
    public bool IsActiveSinceQuorumCheck { get; set; } = true;

    /// <summary>Whether the peer responded between the last two quorum checks.</summary>
    public bool WasActiveAtLastQuorumCheck { get; set; }

    /// <summary>Whether the peer has responded within the last one to two election timeouts.</summary>
    public bool IsRecentlyActive => IsActiveSinceQuorumCheck || WasActiveAtLastQuorumCheck;

    /// <summary>The tick of the peer's last response. If there is none, the tick at which the leader began to wait.</summary>
    public long LastContactTick { get; set; }

    /// <summary>Whether the peer has responded since this leader was elected or resumed from quiescence.</summary>
    public bool HasRespondedSinceElectionOrWake { get; set; }

    /// <summary>The last confirmation round that the peer echoed.</summary>
    public long AcknowledgedHeartbeatRound { get; set; }

    /// <summary>The commit index that the peer will know once all sent messages arrive.</summary>
    public LogIndex SentCommitIndex { get; set; }

    /// <summary>The last entry that the peer has forwarded, if it may get a report for it.</summary>
    public LogIndex ForwardedIndex { get; set; }

    /// <summary>The highest index that the leader has reported to the peer as durable.</summary>
    public LogIndex ReportedIndex { get; set; }

    /// <summary>The peer's durable index, from its response to the latest round for which it has sent one.</summary>
    public (long Round, LogIndex Index) ShownDurable { get; set; }

    /// <summary>Whether a probe is in flight. Used only in the Probe state.</summary>
    public bool IsProbeInFlight { get; set; }

    /// <summary>The first index of the log read in flight for this peer, or zero if there is none.</summary>
    public LogIndex PendingLogReadIndex { get; set; }

    /// <summary>
    /// The value of <see cref="MatchIndex"/> at the last heartbeat. If it has not advanced since then, a message may have been lost.
    /// </summary>
    public LogIndex MatchIndexAtLastHeartbeat { get; set; }

    /// <summary>The number of heartbeats since the peer's last snapshot report.</summary>
    public int HeartbeatsSinceSnapshotReport { get; set; }

    /// <summary>Whether the peer has reported a failed snapshot transfer to this leader.</summary>
    public bool HasFailedToFetchState { get; set; }

    /// <summary>How long the peer takes to acknowledge entries.</summary>
    public WriteLatencyEstimator AckLatency => _ackLatency;

    public PeerDownDetector DownDetector { get; } = new();

    public bool CanSend => State switch
    {
        PeerState.Probe => !IsProbeInFlight,
        PeerState.Replicate => !Inflight.IsFull,
        _ => false,
    };

    public void Tick() => _ackLatency.Tick(hasPendingWrites: IsProbeInFlight || Inflight.Count > 0);

    public void OnSent(LogIndex lastIndex, long bytes)
    {
        if (State == PeerState.Probe)
        {
            IsProbeInFlight = true;
            return;
        }
        Invariant.Check(State == PeerState.Replicate && lastIndex >= NextIndex);
        Inflight.Add(lastIndex, bytes);
        NextIndex = lastIndex.Next;
    }

    /// <summary>Records that the peer's log is durable up to an index. Returns true if <see cref="MatchIndex"/> advanced.</summary>
    public bool OnAcknowledged(LogIndex matchIndex)
    {
        bool hasAdvanced = matchIndex > MatchIndex;
        if (hasAdvanced)
        {
            MatchIndex = matchIndex;
            _ackLatency.OnWriteCompleted();
        }
        if (State != PeerState.Replicate)
            TransitionTo(PeerState.Replicate);
        NextIndex = LogIndex.Max(NextIndex, MatchIndex.Next);
        Inflight.FreeThrough(MatchIndex);
        return hasAdvanced;
    }

    /// <summary>
    /// Handles the rejection of an append that followed <paramref name="previousIndex"/>, by moving <see cref="NextIndex"/> back (Raft 5.3). Returns
    /// false if the rejection is stale.
    /// </summary>
    public bool OnRejected(LogIndex previousIndex, LogIndex matchHint)
    {
        if (State == PeerState.Snapshot || previousIndex <= MatchIndex)
            return false;
        if (State == PeerState.Replicate)
        {
            TransitionTo(PeerState.Probe);
            NextIndex = LogIndex.Max(MatchIndex.Next, LogIndex.Min(previousIndex, matchHint.Next));
            return true;
        }
        if (NextIndex.Previous != previousIndex)
            return false;
        NextIndex = LogIndex.Max(MatchIndex.Next, LogIndex.Min(previousIndex, matchHint.Next));
        IsProbeInFlight = false;
        return true;
    }

    /// <summary>Pauses replication until the peer has a snapshot.</summary>
    public void BeginSnapshot()
    {
        TransitionTo(PeerState.Snapshot);
        HeartbeatsSinceSnapshotReport = 0;
    }

    /// <summary>Resumes probing after a snapshot failed or timed out.</summary>
    public void AbortSnapshot()
    {
        if (State == PeerState.Snapshot)
            TransitionTo(PeerState.Probe);
    }

    /// <summary>Resumes probing from <see cref="MatchIndex"/>, because a message may have been lost.</summary>
    public void OnUnreachable()
    {
        if (State == PeerState.Replicate)
            TransitionTo(PeerState.Probe);
    }

    /// <summary>Checks that <see cref="MatchIndex"/> and <see cref="NextIndex"/> lie within the leader's log.</summary>
    public void CheckInvariants(LogIndex lastIndex)
    {
        Invariant.Check(MatchIndex < NextIndex && MatchIndex <= lastIndex && NextIndex <= lastIndex.Next);
        Invariant.Check(State == PeerState.Replicate || Inflight.Count == 0);
        Inflight.CheckInvariants();
    }

    private void TransitionTo(PeerState nextState)
    {
        State = nextState;
        IsProbeInFlight = false;
        PendingLogReadIndex = LogIndex.Zero;
        Inflight.Clear();
        if (nextState != PeerState.Snapshot)
            NextIndex = MatchIndex.Next;
    }
}
