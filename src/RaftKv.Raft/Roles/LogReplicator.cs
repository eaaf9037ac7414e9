using RaftKv.Raft.Log;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;
using RaftKv.Raft.Replication;

namespace RaftKv.Raft.Roles;

/// <summary>Replicates the leader's log to its peers, and computes the commit index from their acknowledgements (Raft 5.3).</summary>
internal sealed class LogReplicator
{
    private const int EntriesPerDiskReadMax = 4096;

    private readonly Protocol _protocol;
    private PeerProgress[] _peers = [];
    private Ack[] _acks = [];

    public LogReplicator(Protocol protocol)
    {
        _protocol = protocol;
        SyncPeersWithConfiguration();
    }

    public ReadOnlySpan<PeerProgress> Peers => _peers;

    public WitnessReplicationPolicy WitnessPolicy => new(_protocol, this);

    /// <summary>The last entry that all peers have.</summary>
    public LogIndex LowestMatchIndex
    {
        get
        {
            LogIndex lowest = _protocol.Log.LastIndex;
            foreach (PeerProgress peer in _peers)
                lowest = LogIndex.Min(lowest, peer.MatchIndex);
            return lowest;
        }
    }

    /// <summary>The last entry that any peer has.</summary>
    public LogIndex HighestMatchIndex
    {
        get
        {
            LogIndex highest = LogIndex.Zero;
            foreach (PeerProgress peer in _peers)
                highest = LogIndex.Max(highest, peer.MatchIndex);
            return highest;
        }
    }

    /// <inheritdoc cref="RaftCore.DoAllPeersKeepUp"/>
    public bool DoAllPeersKeepUp(LogIndex index)
    {
        foreach (PeerProgress peer in _peers)
        {
            if (peer.MatchIndex < index || _protocol.CurrentTick - peer.LastContactTick >= _protocol.Options.ElectionTicks)
                return false;
        }
        return true;
    }

    public PeerProgress? FindPeer(NodeId id)
    {
        foreach (PeerProgress peer in _peers)
        {
            if (peer.Id == id)
                return peer;
        }
        return null;
    }

    /// <summary>Updates the peers to match the configuration. Remaining members keep their progress.</summary>
    public void SyncPeersWithConfiguration()
    {
        List<PeerProgress> peers = [];
        foreach (NodeId member in _protocol.Configuration.Members())
        {
            if (member == _protocol.Self)
                continue;
            PeerProgress peer = FindPeer(member)
                ?? new PeerProgress(member, _protocol.Log.LastIndex.Next, _protocol.Options) { LastContactTick = _protocol.CurrentTick };
            peer.IsWitness = _protocol.Configuration.IsWitness(member);
            peers.Add(peer);
        }
        _peers = [.. peers];
        _acks = new Ack[_peers.Length + 1];
    }

    /// <summary>Discards the progress of a member that lost its disk.</summary>
    public void ForgetPeer(NodeId id)
    {
        _peers = Array.FindAll(_peers, peer => peer.Id != id);
        _acks = new Ack[_peers.Length + 1];
    }

    /// <summary>
    /// Returns the commit index that the acknowledgements prove. Only entries of the current term are committed by counting replicas, because an
    /// older entry can be overwritten even after a quorum stores it (Raft 5.4.2, figure 8).
    /// </summary>
    public LogIndex ComputeCommitIndex()
    {
        Span<Ack> acks = _acks;
        for (int i = 0; i < _peers.Length; i++)
            acks[i] = new Ack(_peers[i].Id, _peers[i].MatchIndex);
        // The leader writes in parallel with its followers, so its own copy counts only once it is durable (thesis 10.2.1).
        acks[^1] = new Ack(_protocol.Self, _protocol.Log.DurableIndex);
        LogIndex quorumIndex = JointQuorum.CommittedIndex(_protocol.Configuration, acks);
        bool isFromCurrentTerm = _protocol.Log.TermAt(quorumIndex) == _protocol.Term;
        return quorumIndex > _protocol.CommitIndex && isFromCurrentTerm ? quorumIndex : _protocol.CommitIndex;
    }

    /// <summary>The last round that a quorum has echoed; the leader itself echoes at once.</summary>
    public long QuorumConfirmedHeartbeatRound(long latestRound)
    {
        Span<Ack> roundAcks = _acks;
        for (int i = 0; i < _peers.Length; i++)
            roundAcks[i] = new Ack(_peers[i].Id, new LogIndex(_peers[i].AcknowledgedHeartbeatRound));
        roundAcks[^1] = new Ack(_protocol.Self, new LogIndex(latestRound));
        return JointQuorum.CommittedIndex(_protocol.Configuration, roundAcks).Value;
    }

    /// <summary>
    /// Returns whether a quorum has responded since the last call. If not, the leader should step down, or clients would keep waiting on a
    /// partitioned leader (thesis 6.2).
    /// </summary>
    public bool CheckQuorumAndResetActivity()
    {
        Ballot[] ballots = new Ballot[_peers.Length + 1];
        ballots[^1] = new Ballot(_protocol.Self, Granted: true);
        for (int i = 0; i < _peers.Length; i++)
        {
            ballots[i] = new Ballot(_peers[i].Id, _peers[i].IsActiveSinceQuorumCheck);
            (_peers[i].WasActiveAtLastQuorumCheck, _peers[i].IsActiveSinceQuorumCheck) = (_peers[i].IsActiveSinceQuorumCheck, false);
        }
        return JointQuorum.VoteResult(_protocol.Configuration, ballots) == VoteResult.Won;
    }

    public void Tick()
    {
        // A peer whose disk is no slower than the leader's does not count as down.
        int timeoutTicks = _protocol.Options.ElectionTicks;
        int catchUpRoundTicksMax = timeoutTicks + _protocol.ExtraTimeoutTicksForFlushes(_protocol.DiskLatency.CompletedWriteLatencyTicks);
        foreach (PeerProgress peer in _peers)
        {
            peer.Tick();
            if (_protocol.CurrentTick - peer.LastContactTick >= timeoutTicks)
                peer.DownDetector.MarkUnreachable();
            peer.DownDetector.Tick(peer.MatchIndex, _protocol.Log.DurableIndex, catchUpRoundTicksMax);
        }
    }

    public void BroadcastHeartbeat(long round, bool includesLearners)
    {
        foreach (PeerProgress peer in _peers)
        {
            if (includesLearners || _protocol.Configuration.IsVoter(peer.Id))
                SendHeartbeat(peer, round);
        }
    }

    /// <summary>Whether every peer has responded since the last quorum check and has the whole log.</summary>
    public bool AreAllPeersCaughtUp =>
        Array.TrueForAll(_peers, peer =>
            peer is { State: PeerState.Replicate, IsActiveSinceQuorumCheck: true } && peer.MatchIndex == _protocol.Log.LastIndex
                && peer.Inflight.Count == 0
        && !peer.DownDetector.IsDown);

    /// <summary>Tells every peer to quiesce, and includes the commit index.</summary>
    public void BroadcastQuiesce()
    {
        foreach (PeerProgress peer in _peers)
            SendHeartbeat(peer, round: 0, quiesce: true);
    }

    /// <summary>
    /// Probes each peer that has messages in flight but made no progress for a heartbeat interval, because a message may have been lost. The peer
    /// acknowledges or rejects the empty append, and either response resumes replication.
    /// </summary>
    public void ProbeStalledPeers()
    {
        foreach (PeerProgress peer in _peers)
        {
            if (peer.State == PeerState.Snapshot)
            {
                RepeatSnapshotOffer(peer);
                continue;
            }
            bool isAwaitingResponse = peer.State == PeerState.Probe ? peer.IsProbeInFlight : peer.Inflight.Count > 0;
            if (isAwaitingResponse && peer.MatchIndex == peer.MatchIndexAtLastHeartbeat)
                SendAppend(peer, default);
            peer.MatchIndexAtLastHeartbeat = peer.MatchIndex;
            peer.PendingLogReadIndex = LogIndex.Zero;
        }
    }

    /// <summary>Records a peer's acknowledgement. Returns true if its match index advanced.</summary>
    public bool OnAcknowledged(PeerProgress peer, LogIndex matchIndex)
    {
        // An acknowledgement below the log's base is stale, and does not mean that the snapshot was installed.
        if (peer.State == PeerState.Snapshot && matchIndex < _protocol.Log.Base.Index)
            return false;
        return peer.OnAcknowledged(matchIndex);
    }

    /// <summary>Sends each peer the entries and the commit index that flow control allows.</summary>
    public void SendPendingAppends()
    {
        LogIndex lastIndex = _protocol.Log.LastIndex;
        foreach (PeerProgress peer in _peers)
        {
            while (peer.CanSend && (peer.NextIndex <= lastIndex || peer.State == PeerState.Probe) && TrySendNextAppend(peer))
            {
            }
            LogIndex commitIndex = LogIndex.Min(peer.MatchIndex, _protocol.CommitIndex);
            // A peer has committed the reported entries by the time that it acknowledges them.
            if (commitIndex > LogIndex.Max(peer.SentCommitIndex, peer.ReportedIndex))
                SendHeartbeat(peer, round: 0);
        }
    }

    /// <summary>Sends entries read from the disk to every peer that waits for that range.</summary>
    public void OnLogRead(LogRange range, ReadOnlyMemory<Entry> entries)
    {
        foreach (PeerProgress peer in _peers)
        {
            // An empty result means that the log cannot be read now. The next heartbeat retries.
            if (peer.PendingLogReadIndex != range.First || entries.IsEmpty || WitnessPolicy.WithholdsLogFrom(peer))
                continue;
            peer.PendingLogReadIndex = LogIndex.Zero;
            ReadOnlyMemory<Entry> remainingEntries = entries;
            LogIndex lastIndex = LastSendableIndex(peer);
            while (!remainingEntries.IsEmpty && peer.CanSend && peer.NextIndex == remainingEntries.Span[0].Index && peer.NextIndex <= lastIndex)
            {
                ReadOnlyMemory<Entry> batch = LimitToMessageSize(
                    remainingEntries[..(int)Math.Min(remainingEntries.Length, lastIndex.Value - peer.NextIndex.Value + 1)]);
                SendAppend(peer, EntrySlice.FromUnpooledEntries(batch));
                remainingEntries = remainingEntries[batch.Length..];
            }
        }
    }

    /// <summary>Checks each peer's progress against the log.</summary>
    public void CheckInvariants()
    {
        foreach (PeerProgress peer in _peers)
            peer.CheckInvariants(_protocol.Log.LastIndex);
    }

    private bool TrySendNextAppend(PeerProgress peer)
    {
        if (WitnessPolicy.WithholdsLogFrom(peer))
            return false;
        LogIndex lastIndex = LastSendableIndex(peer);
        if (peer.NextIndex > lastIndex && peer.NextIndex > _protocol.Log.Base.Index)
        {
            if (peer.State == PeerState.Probe)
                SendAppend(peer, default);
            return false;
        }
        if (peer.NextIndex <= _protocol.Log.Base.Index || NeedsInitialSnapshot(peer))
        {
            peer.BeginSnapshot();
            OfferSnapshot(peer);
            return false;
        }
        if (!_protocol.Log.IsInMemory(peer.NextIndex))
        {
            RequestLogRead(peer);
            return false;
        }
        SendAppend(peer, _protocol.Log.Slice(peer.NextIndex, lastIndex, _protocol.Options.MessageBytesMax));
        return true;
    }

    private bool NeedsInitialSnapshot(PeerProgress peer) =>
        peer.NextIndex.Previous == LogIndex.Zero && !WitnessPolicy.HasCommittedRole(peer)
        && _protocol.Options.NeedsInitialSnapshot?.Invoke(peer.Id) == true;

    // Returns the last index that may be sent to a peer.
    private LogIndex LastSendableIndex(PeerProgress peer) => peer.IsWitness ? WitnessPolicy.LastSendableIndex : _protocol.Log.LastIndex;

    // Repeats the snapshot offer with each heartbeat. If the peer sends no report for too long, probing restarts, so that the peer is never stuck.
    private void RepeatSnapshotOffer(PeerProgress peer)
    {
        if (++peer.HeartbeatsSinceSnapshotReport * _protocol.Options.HeartbeatTicks >= _protocol.Options.SnapshotTicks)
            peer.AbortSnapshot();
        else
            OfferSnapshot(peer);
    }

    private void OfferSnapshot(PeerProgress peer)
    {
        if (WitnessPolicy.WithholdsLogFrom(peer))
            return;
        // An empty member ignores an offer at index zero, so an initial snapshot must include entry 1.
        LogIndex index = LogIndex.Max(_protocol.Log.Base.Index, LogIndex.Zero.Next);
        Configuration configuration = _protocol.Configurations.ConfigurationAt(index);
        if (WitnessPolicy.MaySkipState(peer))
        {
            index = LogIndex.Max(index, _protocol.Configurations.EntryAt(_protocol.CommitIndex).Index);
            if (WitnessPolicy.ProveRole(peer) is not { } proof)
                return;
            configuration = proof;
        }
        _protocol.Send(new SnapshotOffer
        {
            Header = _protocol.HeaderTo(peer.Id),
            AtLeast = new LogPosition(_protocol.Log.TermAt(index)!.Value, index),
            Configuration = configuration,
        });
    }

    private void RequestLogRead(PeerProgress peer)
    {
        if (peer.PendingLogReadIndex == peer.NextIndex)
            return;
        bool isReadAlreadyRequested = false;
        foreach (PeerProgress other in _peers)
            isReadAlreadyRequested |= other.PendingLogReadIndex == peer.NextIndex;
        peer.PendingLogReadIndex = peer.NextIndex;
        if (isReadAlreadyRequested)
            return;
        LogIndex lastIndex = LogIndex.Min(_protocol.Log.FirstIndexInMemory.Previous, new LogIndex(peer.NextIndex.Value + EntriesPerDiskReadMax - 1));
        _protocol.Outbox.Add(new LogRange(peer.NextIndex, lastIndex));
    }

    private void SendAppend(PeerProgress peer, in EntrySlice slice)
    {
        LogIndex previousIndex = peer.NextIndex.Previous;
        if (_protocol.Log.TermAt(previousIndex) is not { } term)
        {
            peer.BeginSnapshot();
            OfferSnapshot(peer);
            return;
        }
        ReadOnlyMemory<Entry> entries = slice.Entries;
        Invariant.Check(entries.IsEmpty || entries.Span[0].Index == peer.NextIndex);
        LogIndex lastIndex = new(previousIndex.Value + entries.Length);
        if (!entries.IsEmpty || peer.State == PeerState.Probe)
            peer.OnSent(lastIndex, slice.Bytes);
        LogPosition previousPosition = new(term, previousIndex);
        _protocol.Send(WitnessPolicy.HasCommittedRole(peer)
            ? _protocol.MessagePool.RentAppendRequest(_protocol.HeaderTo(peer.Id), previousPosition, _protocol.CommitIndex, WithoutPayloads(entries))
            : _protocol.MessagePool.RentAppendRequest(_protocol.HeaderTo(peer.Id), previousPosition, _protocol.CommitIndex, in slice));
        peer.SentCommitIndex = LogIndex.Max(peer.SentCommitIndex, LogIndex.Min(lastIndex, _protocol.CommitIndex));
    }

    private void SendHeartbeat(PeerProgress peer, long round, bool quiesce = false)
    {
        LogIndex commitIndex = LogIndex.Min(peer.MatchIndex, _protocol.CommitIndex);
        peer.SentCommitIndex = LogIndex.Max(peer.SentCommitIndex, commitIndex);
        _protocol.Send(_protocol.MessagePool.RentHeartbeat(_protocol.HeaderTo(peer.Id), commitIndex, round, quiesce));
    }

    private ReadOnlyMemory<Entry> LimitToMessageSize(ReadOnlyMemory<Entry> entries)
    {
        ReadOnlySpan<Entry> span = entries.Span;
        long bytes = 0;
        for (int i = 0; i < span.Length; i++)
        {
            bytes += span[i].SizeBytes;
            if (i > 0 && bytes > _protocol.Options.MessageBytesMax)
                return entries[..i];
        }
        return entries;
    }

    /// <summary>Strips command payloads for a witness. Configuration entries stay whole, because the witness needs them to vote.</summary>
    private static EntrySlice WithoutPayloads(ReadOnlyMemory<Entry> entries)
    {
        Entry[] strippedEntries = entries.ToArray();
        for (int i = 0; i < strippedEntries.Length; i++)
        {
            if (strippedEntries[i].Kind == EntryKind.Command)
                strippedEntries[i] = new Entry(strippedEntries[i].Position, EntryKind.Command, default);
        }
        return EntrySlice.FromUnpooledEntries(strippedEntries);
    }
}
