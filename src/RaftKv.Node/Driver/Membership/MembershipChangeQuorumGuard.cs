using RaftKv.Node.Driver.Inputs;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver.Membership;

/// <summary>
/// Checks on the leader whether a membership change would lose the quorum. A configuration takes effect when it is appended, so it can never be
/// undone if its voters cannot commit it.
/// </summary>
/// <remarks>
/// A voter counts as reachable only if it responds after the request arrives, because a member that has just died has also responded recently.
/// </remarks>
internal sealed class MembershipChangeQuorumGuard(DriverContext context)
{
    // How long to wait for a voter's response: long enough for a process pause, and short enough for the caller to get the rejection.
    private readonly int _voterResponseTimeoutTicks =
        Math.Clamp(context.Options.RequestTicks / 2, 2 * context.Options.ElectionTicks, 10 * context.Options.ElectionTicks);

    /// <summary>Whether the change may be appended now. If not, it is either rejected or checked again at the next tick.</summary>
    /// <param name="request">The request.</param>
    /// <param name="configuration">The configuration in effect, which is committed and not joint.</param>
    /// <param name="refusal">Why the change is rejected, or null while responses are awaited.</param>
    public bool AllowsChange(MembershipInput request, Configuration configuration, out RaftKvException? refusal)
    {
        refusal = request.Change.RequiresCaughtUpLearner ? FindLearnerBehindError(request.Change.Node) : null;
        if (refusal is not null)
            return false;
        if (request.Change.IsForced
            || Changer.EnterJoint(
                configuration, autoLeave: true, request.Change.ToMemberChanges(configuration),
                out Configuration nextConfiguration) != ChangeError.None
            || nextConfiguration.Voters.SequenceEqual(configuration.Voters))
        {
            return true;
        }
        context.Core.Wake();
        (long startTick, LogIndex startCommitIndex) = request.QuorumCheckStart ??= (context.State.CurrentTick, context.Core.Commit);
        long waitedTicks = context.State.CurrentTick - startTick;
        PeerStatus[] voters = [.. context.Core.Status.Peers.Where(peer => configuration.IsVoter(peer.Peer))];
        NodeId[] unconfirmedVoters =
            [.. voters.Where(peer => !peer.HasAnswered || peer.SilentTicks >= waitedTicks || peer.Match < startCommitIndex)
                .Select(peer => peer.Peer)];
        if (HasQuorumAfterChange(nextConfiguration, configuration, unconfirmedVoters))
            return true;
        NodeId[] unavailableVoters = waitedTicks >= _voterResponseTimeoutTicks
            ? unconfirmedVoters
            : [.. voters.Where(peer => peer.SilentTicks >= _voterResponseTimeoutTicks).Select(peer => peer.Peer)];
        if (!HasQuorumAfterChange(nextConfiguration, configuration, unavailableVoters))
        {
            refusal = CreateError(
                RaftKvError.UnhealthyCluster,
                $"Refused in an unhealthy cluster: with {MemberListFormatter.Format(unavailableVoters)} unreachable or lagging, "
                + $"the voters after this change ({string.Join(", ", nextConfiguration.Voters.ToArray())}) would have no quorum. "
                + "Start or remove those members first, or force the change.");
        }
        return false;
    }

    // A new witness votes immediately, but cannot respond before it is a member. It is assumed to start if all other voters respond.
    private static bool HasQuorumAfterChange(Configuration nextConfiguration, Configuration configuration, NodeId[] unconfirmedVoters) =>
        unconfirmedVoters.Length == 0
        || 2 * nextConfiguration.Voters.ToArray()
            .Count(voter => configuration.IsVoter(voter) && !unconfirmedVoters.Contains(voter)) > nextConfiguration.Voters.Length;

    // As in etcd, a learner counts as caught up when it has 90% of the log.
    private RaftKvException? FindLearnerBehindError(NodeId learner)
    {
        RaftStatus status = context.Core.Status;
        long matchIndex = status.Peers.FirstOrDefault(peer => peer.Peer == learner).Match.Value;
        return matchIndex >= 9 * (status.Last.Index.Value - matchIndex)
            ? null
            : CreateError(RaftKvError.LearnerNotReady, $"Member {learner} has not caught up: it has {matchIndex} of {status.Last.Index} entries.");
    }

    private RaftKvException CreateError(RaftKvError error, string message) =>
        new(message, WriteOutcome.NotApplied, context.Options.Self) { Error = error };
}
