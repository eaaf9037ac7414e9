using RaftKv.Raft.Log;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;
using RaftKv.Raft.Replication;

namespace RaftKv.Raft.Roles;

/// <summary>Replicates the leader's log to its peers, and computes the commit index from their acknowledgements (Raft 5.3).</summary>
internal sealed class Replicator
{
    private const int FetchEntriesMax = 4096;

    private readonly Protocol _protocol;
    private PeerProgress[] _peers = [];
    private Ack[] _acks = [];

    public Replicator(Protocol protocol)
    {
        _protocol = protocol;
        SyncPeers();
    }

    public ReadOnlySpan<PeerProgress> Peers => _peers;

    public WitnessPolicy Witnesses => new(_protocol, this);

    public PeerProgress? Find(NodeId id)
    {
        foreach (PeerProgress peer in _peers)
        {
            if (peer.Id == id)
                return peer;
        }
        return null;
    }

    /// <summary>Updates the peers to match the configuration. Remaining members keep their progress.</summary>
    public void SyncPeers()
    {
        List<PeerProgress> peers = [];
        foreach (NodeId member in _protocol.Configuration.Members())
        {
            if (member == _protocol.Self)
                continue;
            PeerProgress peer = Find(member)
                ?? new PeerProgress(member, _protocol.Log.LastIndex.Next, _protocol.Options) { LastContactAt = _protocol.Now };
            peer.IsWitness = _protocol.Configuration.IsWitness(member);
            peers.Add(peer);
        }
        _peers = [.. peers];
        _acks = new Ack[_peers.Length + 1];
    }

    /// <summary>Discards the progress of a member that lost its disk.</summary>
    public void Forget(NodeId id)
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
            acks[i] = new Ack(_peers[i].Id, _peers[i].Match);
        // The leader writes in parallel with its followers, so its own copy counts only once it is durable (thesis 10.2.1).
        acks[^1] = new Ack(_protocol.Self, _protocol.Log.DurableIndex);
        LogIndex quorumIndex = JointQuorum.CommittedIndex(_protocol.Configuration, acks);
        bool isFromCurrentTerm = _protocol.Log.TermAt(quorumIndex) == _protocol.Term;
        return quorumIndex > _protocol.Commit && isFromCurrentTerm ? quorumIndex : _protocol.Commit;
    }

    /// <summary>The last round that a quorum has echoed; the leader itself echoes at once.</summary>
    public long ConfirmedRound(long round)
    {
        Span<Ack> echoes = _acks;
        for (int i = 0; i < _peers.Length; i++)
            echoes[i] = new Ack(_peers[i].Id, new LogIndex(_peers[i].AcknowledgedRound));
        echoes[^1] = new Ack(_protocol.Self, new LogIndex(round));
        return JointQuorum.CommittedIndex(_protocol.Configuration, echoes).Value;
    }

    /// <summary>
    /// Returns whether a quorum has responded since the last call. If not, the leader should step down, or clients would keep waiting on a
    /// partitioned leader (thesis 6.2).
    /// </summary>
    public bool CheckQuorumAndReset()
    {
        Ballot[] ballots = new Ballot[_peers.Length + 1];
        ballots[^1] = new Ballot(_protocol.Self, Granted: true);
        for (int i = 0; i < _peers.Length; i++)
        {
            ballots[i] = new Ballot(_peers[i].Id, _peers[i].Active);
            (_peers[i].WasActive, _peers[i].Active) = (_peers[i].Active, false);
        }
        return JointQuorum.VoteResult(_protocol.Configuration, ballots) == VoteResult.Won;
    }

    /// <summary>Whether the responsive peers that acknowledge entries within the given number of ticks form a quorum without the leader.</summary>
    /// <remarks>A peer that is being probed or needs a snapshot does not count. It is sent no entries, so its disk would look fast.</remarks>
    public bool HasQuorumRespondingWithin(int ticks)
    {
        Ballot[] ballots = [.. _peers.Select(peer => new Ballot(peer.Id, peer.State == PeerState.Replicate && RespondsWithin(peer, ticks)))];
        return JointQuorum.VoteResult(_protocol.Configuration, ballots) == VoteResult.Won;
    }

    /// <summary>Whether a peer is responsive, and acknowledges entries within the given number of ticks.</summary>
    public static bool RespondsWithin(PeerProgress peer, int ticks) => peer.IsRecentlyActive && peer.Latency.EstimatedTicks <= ticks;

    public void Tick()
    {
        // A peer whose disk is no slower than the leader's does not count as down.
        int timeoutTicks = _protocol.Options.ElectionTicks;
        int roundTicksMax = timeoutTicks + _protocol.FlushAllowanceTicks(_protocol.DiskLatency.CompletedWriteTicks);
        foreach (PeerProgress peer in _peers)
        {
            peer.Tick();
            if (_protocol.Now - peer.LastContactAt >= timeoutTicks)
                peer.Availability.MarkLost();
            peer.Availability.Tick(peer.Match, _protocol.Log.DurableIndex, roundTicksMax);
        }
    }

    public void BroadcastHeartbeat(long round)
    {
        foreach (PeerProgress peer in _peers)
            SendHeartbeat(peer, round);
    }

    /// <summary>Whether every peer has responded since the last quorum check and has the whole log.</summary>
    public bool AreAllPeersCaughtUp =>
        Array.TrueForAll(_peers, peer =>
            peer is { State: PeerState.Replicate, Active: true } && peer.Match == _protocol.Log.LastIndex && peer.Inflight.Count == 0
        && !peer.Availability.IsDown);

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
            bool isWaiting = peer.State == PeerState.Probe ? peer.ProbeSent : peer.Inflight.Count > 0;
            if (isWaiting && peer.Match == peer.MatchAtHeartbeat)
                SendAppend(peer, default);
            peer.MatchAtHeartbeat = peer.Match;
            peer.PendingLogReadIndex = LogIndex.Zero;
        }
    }

    /// <summary>Records a peer's acknowledgement. Returns true if its match index advanced.</summary>
    public bool OnAcknowledged(PeerProgress peer, LogIndex match)
    {
        // An acknowledgement below the log's base is stale, and does not mean that the snapshot was installed.
        if (peer.State == PeerState.Snapshot && match < _protocol.Log.Base.Index)
            return false;
        return peer.OnAcknowledged(match);
    }

    /// <summary>Sends each peer the entries and the commit index that flow control allows.</summary>
    public void Pump()
    {
        LogIndex last = _protocol.Log.LastIndex;
        foreach (PeerProgress peer in _peers)
        {
            while (peer.CanSend && (peer.Next <= last || peer.State == PeerState.Probe) && TrySendNext(peer))
            {
            }
            LogIndex commit = LogIndex.Min(peer.Match, _protocol.Commit);
            if (commit > peer.CommitSent)
                SendHeartbeat(peer, round: 0);
        }
    }

    /// <summary>Sends entries read from the disk to every peer that waits for that range.</summary>
    public void OnLogRead(LogRange range, ReadOnlyMemory<Entry> entries)
    {
        foreach (PeerProgress peer in _peers)
        {
            // An empty result means that the log cannot be read now. The next heartbeat retries.
            if (peer.PendingLogReadIndex != range.First || entries.IsEmpty)
                continue;
            peer.PendingLogReadIndex = LogIndex.Zero;
            ReadOnlyMemory<Entry> rest = entries;
            LogIndex last = LastSendableIndex(peer);
            while (!rest.IsEmpty && peer.CanSend && peer.Next == rest.Span[0].Index && peer.Next <= last)
            {
                ReadOnlyMemory<Entry> batch = LimitToMessageSize(rest[..(int)Math.Min(rest.Length, last.Value - peer.Next.Value + 1)]);
                SendAppend(peer, EntrySlice.WithoutChunk(batch));
                rest = rest[batch.Length..];
            }
        }
    }

    /// <summary>Checks each peer's progress against the log.</summary>
    public void Audit()
    {
        foreach (PeerProgress peer in _peers)
            peer.Audit(_protocol.Log.LastIndex);
    }

    private bool TrySendNext(PeerProgress peer)
    {
        LogIndex last = LastSendableIndex(peer);
        if (peer.Next > last && peer.Next > _protocol.Log.Base.Index)
        {
            if (peer.State == PeerState.Probe)
                SendAppend(peer, default);
            return false;
        }
        if (peer.Next <= _protocol.Log.Base.Index)
        {
            peer.BeginSnapshot();
            OfferSnapshot(peer);
            return false;
        }
        if (!_protocol.Log.InWindow(peer.Next))
        {
            RequestLogRead(peer);
            return false;
        }
        SendAppend(peer, _protocol.Log.Slice(peer.Next, last, _protocol.Options.MessageBytesMax));
        return true;
    }

    // Returns the last index that may be sent to a peer.
    private LogIndex LastSendableIndex(PeerProgress peer) => peer.IsWitness ? Witnesses.LastSendableIndex : _protocol.Log.LastIndex;

    // Repeats the snapshot offer with each heartbeat. If the peer sends no report for too long, probing restarts, so that the peer is never stuck.
    private void RepeatSnapshotOffer(PeerProgress peer)
    {
        if (++peer.HeartbeatsSinceSnapshotReport * _protocol.Options.HeartbeatTicks >= _protocol.Options.SnapshotTicks)
            peer.AbortSnapshot();
        else
            OfferSnapshot(peer);
    }

    private void OfferSnapshot(PeerProgress peer) => _protocol.Send(new SnapshotOffer
    {
        Header = _protocol.HeaderTo(peer.Id),
        AtLeast = _protocol.Log.Base,
        Configuration = _protocol.Configurations.At(_protocol.Log.Base.Index),
    });

    private void RequestLogRead(PeerProgress peer)
    {
        if (peer.PendingLogReadIndex == peer.Next)
            return;
        bool isRequested = false;
        foreach (PeerProgress other in _peers)
            isRequested |= other.PendingLogReadIndex == peer.Next;
        peer.PendingLogReadIndex = peer.Next;
        if (isRequested)
            return;
        LogIndex last = LogIndex.Min(_protocol.Log.FirstInMemory.Previous, new LogIndex(peer.Next.Value + FetchEntriesMax - 1));
        _protocol.Outbox.Add(new LogRange(peer.Next, last));
    }

    private void SendAppend(PeerProgress peer, in EntrySlice slice)
    {
        LogIndex previous = peer.Next.Previous;
        if (_protocol.Log.TermAt(previous) is not { } term)
        {
            peer.BeginSnapshot();
            OfferSnapshot(peer);
            return;
        }
        ReadOnlyMemory<Entry> entries = slice.Entries;
        Invariant.Check(entries.IsEmpty || entries.Span[0].Index == peer.Next);
        LogIndex last = new(previous.Value + entries.Length);
        if (!entries.IsEmpty || peer.State == PeerState.Probe)
            peer.OnSent(last, slice.Bytes);
        LogPosition previousPosition = new(term, previous);
        _protocol.Send(IsCommittedWitness(peer)
            ? _protocol.Messages.RentAppendRequest(peer.Id, _protocol.Term, previousPosition, _protocol.Commit, WithoutPayloads(entries))
            : _protocol.Messages.RentAppendRequest(peer.Id, _protocol.Term, previousPosition, _protocol.Commit, in slice));
        peer.CommitSent = LogIndex.Max(peer.CommitSent, LogIndex.Min(last, _protocol.Commit));
    }

    // Whether a peer is sent entries without payloads. It must be a witness in the committed configuration too, because an uncommitted change can be
    // rolled back, and the peer may then need the data. Trace: witness_not_admitted.
    private bool IsCommittedWitness(PeerProgress peer) =>
        peer.IsWitness && _protocol.Configurations.At(_protocol.Commit).IsWitness(peer.Id);

    private void SendHeartbeat(PeerProgress peer, long round, bool quiesce = false)
    {
        LogIndex commit = LogIndex.Min(peer.Match, _protocol.Commit);
        peer.CommitSent = LogIndex.Max(peer.CommitSent, commit);
        _protocol.Send(_protocol.Messages.RentHeartbeat(peer.Id, _protocol.Term, commit, round, quiesce));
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
        Entry[] stripped = entries.ToArray();
        for (int i = 0; i < stripped.Length; i++)
        {
            if (stripped[i].Kind == EntryKind.Command)
                stripped[i] = new Entry(stripped[i].Position, EntryKind.Command, default);
        }
        return EntrySlice.WithoutChunk(stripped);
    }
}
