using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;
using RaftKv.Raft.Reads;
using RaftKv.Raft.Replication;

namespace RaftKv.Raft.Roles;

/// <summary>
/// Tells a follower when the leader's copy of its forwarded entry is durable. With three voters the two are a quorum, so the follower commits without
/// waiting for its acknowledgement to travel there and back. It can then be ahead of the leader's commit index, which every read must allow for.
/// </summary>
/// <remarks>The argument is in docs/internals/divergence.md. Searches: the files commits_*.</remarks>
internal sealed class DurabilityReporter(Protocol protocol, LogReplicator replicator)
{
    private const int VoterCount = 3;

    // The end of the log at the last heartbeat, and at the one before. The entries up to the latter are older than a heartbeat interval.
    private LogIndex _lastIndexAtHeartbeat;
    private LogIndex _overdueIndex;

    // The same for heartbeat rounds. Over a long link only a lone write would otherwise be reported, so that any load would double the latency, and
    // admission control would take that for a queue.
    private long _roundAtHeartbeat;
    private long _overdueRound;

    // A change may remove a report's receiver, or replace its disk. No response then shows what the receiver has committed.
    private LogIndex _reportedBeforeLastChange;

    /// <summary>Whether a forwarded entry is neither committed nor reported, so that a completed write may cause a report.</summary>
    public bool HasUnreportedEntries
    {
        get
        {
            foreach (PeerProgress peer in replicator.Peers)
            {
                if (peer.ForwardedIndex > LogIndex.Max(protocol.CommitIndex, peer.ReportedIndex))
                    return true;
            }
            return false;
        }
    }

    // A lease read is served at once, so it could not wait for a reported entry.
    private bool IsEnabled => protocol.Options is { CommitsOnFollowers: true, LeaseReads: false };

    public void OnForwarded(NodeId sender, LogIndex index)
    {
        if (IsEnabled && protocol.Configuration.Voters.Length == VoterCount && replicator.FindPeer(sender) is { } peer)
            peer.ForwardedIndex = index;
    }

    /// <param name="round">The last heartbeat round that has started.</param>
    public void OnHeartbeatInterval(long round)
    {
        if (!IsEnabled)
            return;
        (_overdueIndex, _lastIndexAtHeartbeat) = (_lastIndexAtHeartbeat, protocol.Log.LastIndex);
        (_overdueRound, _roundAtHeartbeat) = (_roundAtHeartbeat, round);
    }

    public void OnConfigurationChanged() => _reportedBeforeLastChange = protocol.ReportedIndex;

    /// <summary>Reports to each follower the entries that it has forwarded, as far as they are durable here and on their way to it.</summary>
    public void SendDueReports()
    {
        foreach (PeerProgress peer in replicator.Peers)
        {
            LogIndex index = LogIndex.Min(LogIndex.Min(peer.ForwardedIndex, peer.NextIndex.Previous), protocol.Log.DurableIndex);
            if (index > LogIndex.Max(protocol.CommitIndex, peer.ReportedIndex) && MayReportTo(peer))
                Report(peer, index, read: default);
        }
    }

    /// <summary>Responds to a follower's confirmed reads with the highest reported index, which the follower can commit by itself.</summary>
    public bool TryRespondWithReport(LeaderReadRequest read)
    {
        if (replicator.FindPeer(read.From) is not { } peer || !MayReportTo(peer))
            return false;
        Report(peer, protocol.ReportedIndex, read);
        return true;
    }

    /// <summary>Returns the highest index that a follower can have committed through a report before a heartbeat round started.</summary>
    /// <param name="round">The round.</param>
    /// <param name="reportedIndex">The highest index that had been reported when the round started.</param>
    public LogIndex FindCommitIndexMax(long round, LogIndex reportedIndex)
    {
        LogIndex commitIndexMax = _reportedBeforeLastChange;
        foreach (PeerProgress peer in replicator.Peers)
        {
            // A follower commits only what it has flushed. Unlike its commit index, its durable index survives a restart.
            bool isShownInRound = peer.ShownDurable.Round >= round;
            LogIndex peerMax = isShownInRound ? LogIndex.Min(peer.ReportedIndex, peer.ShownDurable.Index) : peer.ReportedIndex;
            commitIndexMax = LogIndex.Max(commitIndexMax, peerMax);
        }
        return LogIndex.Min(commitIndexMax, reportedIndex);
    }

    private bool MayReportTo(PeerProgress receiver)
    {
        Configuration configuration = protocol.Configuration;
        LogIndex configurationIndex = protocol.Configurations.CurrentEntryIndex;
        bool isSettled = configurationIndex <= protocol.CommitIndex && !configuration.IsJoint;
        if (!isSettled || !protocol.HasCommittedInTerm || configuration.Format.Library < DurabilityReport.FirstFormat)
            return false;
        bool isQuorum = configuration.Voters.Length == VoterCount && configuration.IsVoter(receiver.Id);
        if (!isQuorum || !configuration.Witnesses.IsEmpty || !configuration.IsVoter(protocol.Self))
            return false;
        foreach (NodeId voter in configuration.Voters)
        {
            if (configuration.IncarnationOf(voter) == 0 || (replicator.FindPeer(voter) is { } follower && !KeepsUp(follower, configurationIndex)))
                return false;
        }
        return true;
    }

    // Reads wait for reported entries, so either follower must be able to commit them soon if the other one fails. A follower that has the
    // configuration also supports its format, and ignores the votes of a voter that loses its disk.
    private bool KeepsUp(PeerProgress follower, LogIndex configurationIndex) =>
        follower.State == PeerState.Replicate && follower.MatchIndex >= LogIndex.Max(_overdueIndex, configurationIndex)
        && follower.AcknowledgedHeartbeatRound >= _overdueRound;

    private void Report(PeerProgress receiver, LogIndex index, LeaderReadRequest read)
    {
        receiver.ReportedIndex = index;
        protocol.ReportedIndex = LogIndex.Max(protocol.ReportedIndex, index);
        protocol.Send(new DurabilityReport
        {
            Header = protocol.HeaderTo(receiver.Id),
            Index = index,
            Session = read.SessionId,
            Sequence = read.RequestNumber,
        });
    }
}
