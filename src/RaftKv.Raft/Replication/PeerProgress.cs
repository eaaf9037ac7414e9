namespace RaftKv.Raft.Replication;

/// <summary>The leader's replication state for one peer (nextIndex and matchIndex in Raft figure 2).</summary>
/// <remarks>
/// In Probe, the leader sends one message and waits for the response or the next heartbeat. In Replicate, it streams entries optimistically, up to
/// the in-flight limit. In Snapshot, it sends no entries until the snapshot is installed, fails or times out. Match is always less than Next.
/// </remarks>
internal sealed class PeerProgress(NodeId id, LogIndex next, RaftOptions options)
{
    private WriteLatencyEstimator _latency;

    public NodeId Id { get; } = id;

    public PeerState State { get; private set; }

    public LogIndex Match { get; private set; }

    public LogIndex Next { get; private set; } = next;

    public InflightWindow Inflight { get; } = new(options.InflightMessagesMax, options.InflightBytesMax);

    /// <summary>Whether the peer is a witness in the current configuration.</summary>
    public bool IsWitness { get; set; }

    /// <summary>The disk identity that the peer reports, or 0 before its first response.</summary>
    public long Incarnation { get; set; }

    /// <summary>Whether the peer has responded since the last quorum check.</summary>
    public bool Active { get; set; } = true;

    /// <summary>Whether the peer responded between the last two quorum checks.</summary>
    public bool WasActive { get; set; }

    /// <summary>Whether the peer has responded within the last one to two election timeouts.</summary>
    public bool IsRecentlyActive => Active || WasActive;

    /// <summary>The tick of the peer's last response. If there is none, the tick at which the leader began to wait.</summary>
    public long LastContactAt { get; set; }

    /// <summary>Whether the peer has responded since this leader was elected or resumed from quiescence.</summary>
    public bool HasResponded { get; set; }

    /// <summary>The last confirmation round that the peer echoed.</summary>
    public long AcknowledgedRound { get; set; }

    /// <summary>The commit index that the peer will know once all sent messages arrive.</summary>
    public LogIndex CommitSent { get; set; }

    /// <summary>Whether a probe is in flight. Used only in the Probe state.</summary>
    public bool ProbeSent { get; set; }

    /// <summary>The first index of the log read in flight for this peer, or zero if there is none.</summary>
    public LogIndex PendingLogReadIndex { get; set; }

    /// <summary>The value of <see cref="Match"/> at the last heartbeat. If it has not advanced since then, a message may have been lost.</summary>
    public LogIndex MatchAtHeartbeat { get; set; }

    /// <summary>The number of heartbeats since the peer's last snapshot report.</summary>
    public int HeartbeatsSinceSnapshotReport { get; set; }

    /// <summary>How long the peer takes to acknowledge entries.</summary>
    public WriteLatencyEstimator Latency => _latency;

    public PeerAvailability Availability { get; } = new();

    public bool CanSend => State switch
    {
        PeerState.Probe => !ProbeSent,
        PeerState.Replicate => !Inflight.IsFull,
        _ => false,
    };

    public void Tick() => _latency.Tick(isWaiting: ProbeSent || Inflight.Count > 0);

    public void OnSent(LogIndex last, long bytes)
    {
        if (State == PeerState.Probe)
        {
            ProbeSent = true;
            return;
        }
        Invariant.Check(State == PeerState.Replicate && last >= Next);
        Inflight.Add(last, bytes);
        Next = last.Next;
    }

    /// <summary>Records that the peer's log is durable up to an index. Returns true if <see cref="Match"/> advanced.</summary>
    public bool OnAcknowledged(LogIndex match)
    {
        bool hasAdvanced = match > Match;
        if (hasAdvanced)
        {
            Match = match;
            _latency.OnWriteCompleted();
        }
        if (State != PeerState.Replicate)
            Become(PeerState.Replicate);
        Next = LogIndex.Max(Next, Match.Next);
        Inflight.FreeThrough(Match);
        return hasAdvanced;
    }

    /// <summary>
    /// Handles the rejection of an append that followed <paramref name="previous"/>, by moving <see cref="Next"/> back (Raft 5.3). Returns false if
    /// the rejection is stale.
    /// </summary>
    public bool OnRejected(LogIndex previous, LogIndex matchHint)
    {
        if (State == PeerState.Snapshot || previous <= Match)
            return false;
        if (State == PeerState.Replicate)
        {
            Become(PeerState.Probe);
            Next = LogIndex.Max(Match.Next, LogIndex.Min(previous, matchHint.Next));
            return true;
        }
        if (Next.Previous != previous)
            return false;
        Next = LogIndex.Max(Match.Next, LogIndex.Min(previous, matchHint.Next));
        ProbeSent = false;
        return true;
    }

    /// <summary>Pauses replication until the peer has a snapshot.</summary>
    public void BeginSnapshot()
    {
        Become(PeerState.Snapshot);
        HeartbeatsSinceSnapshotReport = 0;
    }

    /// <summary>Resumes probing after a snapshot failed or timed out.</summary>
    public void AbortSnapshot()
    {
        if (State == PeerState.Snapshot)
            Become(PeerState.Probe);
    }

    /// <summary>Resumes probing from <see cref="Match"/>, because a message may have been lost.</summary>
    public void OnUnreachable()
    {
        if (State == PeerState.Replicate)
            Become(PeerState.Probe);
    }

    /// <summary>Checks that <see cref="Match"/> and <see cref="Next"/> lie within the leader's log.</summary>
    public void Audit(LogIndex last)
    {
        Invariant.Check(Match < Next && Match <= last && Next <= last.Next);
        Invariant.Check(State == PeerState.Replicate || Inflight.Count == 0);
        Inflight.Audit();
    }

    private void Become(PeerState next)
    {
        State = next;
        ProbeSent = false;
        PendingLogReadIndex = LogIndex.Zero;
        Inflight.Clear();
        if (next != PeerState.Snapshot)
            Next = Match.Next;
    }
}
