using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Driver.SplitBrain;

/// <summary>
/// Keeps a follower from continuing its state with the log of a leader that began from another one. Raft assumes that equal positions mean equal
/// states (Raft 5.3), which a restore of only some members breaks. Tests: MistakenRestoreTests.
/// </summary>
internal sealed class OriginGuard(DriverContext context, ISplitBrainRecords records, SplitBrainExchange exchange)
{
    // The origin of a leader cannot change during its term.
    private (NodeId Leader, Term Term) _acceptedLeader;
    private SplitBrainNotice? _leaderResponse;
    private GroupOrigin? _originOfSnapshots;

    /// <summary>Whether the member has been refused, and is about to stop.</summary>
    public bool IsRefused { get; private set; }

    private bool IsEmpty => context.Core.Status.Last.Index == LogIndex.Zero && !records.HasInitialState;

    /// <summary>Whether the core may receive a message. The leader repeats what is dropped while its origin is unknown.</summary>
    public bool Allows(Message message)
    {
        if (_acceptedLeader == (message.From, message.Term) || message.Term < context.Core.Term
            || message is not (AppendRequest or Heartbeat or SnapshotOffer or ReadIndexResponse or DurabilityReport or ProposeResponse))
            return true;
        GroupOrigin? leaderOrigin = FindLeaderOrigin(message);
        if (leaderOrigin is not null && (leaderOrigin == records.Origin || (!IsEmpty && records.Origin.Matches(leaderOrigin))))
        {
            _acceptedLeader = (message.From, message.Term);
            _originOfSnapshots = leaderOrigin;
            return true;
        }
        return message switch
        {
            // Neither makes this member acknowledge anything, and the responses lead to the next append or to a snapshot.
            Heartbeat => true,
            AppendRequest append when append.Previous.Index > context.Core.Status.Last.Index => true,
            AppendRequest or SnapshotOffer => leaderOrigin is not null && AllowsData(message, leaderOrigin),
            _ => IsEmpty,
        };
    }

    public void OnResponse(NodeId from, SplitBrainNotice response)
    {
        if (response.Leader == from && (_leaderResponse is null || response.Term >= _leaderResponse.Term))
            _leaderResponse = response;
    }

    /// <summary>After a crash during the installation, a member that had data may have either state, so its origin is unknown meanwhile.</summary>
    public void BeforeSnapshotInstall()
    {
        if (_originOfSnapshots is { } origin && origin != records.Origin)
            records.Origin = IsEmpty ? origin : GroupOrigin.Unknown;
    }

    public void OnSnapshotInstalled() => records.Origin = _originOfSnapshots ?? records.Origin;

    private bool AllowsData(Message message, GroupOrigin leaderOrigin)
    {
        // A member that was refused may hold the only real data. It must not lose that to a snapshot just because it was restarted.
        if (message is SnapshotOffer offer && offer.AtLeast.Index > context.Core.Commit && !records.WasRefusedForOrigin)
            _originOfSnapshots = leaderOrigin;
        else if (!IsEmpty)
            Refuse(message.From, leaderOrigin);
        // A directory of an earlier release would need a file for each new group.
        else if (records.Origin != GroupOrigin.Unknown || leaderOrigin != GroupOrigin.Empty)
            records.Origin = leaderOrigin;
        return !IsRefused;
    }

    private void Refuse(NodeId leader, GroupOrigin leaderOrigin)
    {
        IsRefused = true;
        records.RefuseForOrigin(leader, leaderOrigin);
    }

    // Returns null if the leader has yet to respond.
    private GroupOrigin? FindLeaderOrigin(Message message)
    {
        SplitBrainCheckSupport support = records.SupportOf(message.From);
        if (support == SplitBrainCheckSupport.SameOrigins || (records.Origin == GroupOrigin.Unknown && !IsEmpty))
            return records.Origin;
        // A custom transport may have no handshake at all. Only a restored member waits to find that out.
        bool isRestored = records.Origin != GroupOrigin.Empty && !IsEmpty;
        if (support == SplitBrainCheckSupport.None || (support == SplitBrainCheckSupport.Unknown && !isRestored))
            return GroupOrigin.Unknown;
        if (_leaderResponse is { } response && response.Leader == message.From && response.Term == message.Term)
        {
            // A common identity outweighs the records, which an earlier release does not update when it installs a snapshot.
            bool isSameCluster = response.Identity != 0 && response.Identity == context.Core.ConfigurationAt(context.Core.Commit).Identity;
            return isSameCluster ? records.Origin : response.Origin;
        }
        exchange.Query(message.From);
        return null;
    }
}
