using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>
/// Checks on the leader whether a membership change would lose the quorum. A configuration takes effect when it is appended, so it can never be
/// undone if its voters cannot commit it.
/// </summary>
/// <remarks>
/// A voter counts as reachable only if it responds after the request arrives, because a member that has just died has also responded recently.
/// </remarks>
internal sealed class QuorumGuard(DriverContext context)
{
    // How long to wait for a voter's response: long enough for a process pause, and short enough for the caller to get the rejection.
    private readonly int _timeoutTicks =
        Math.Clamp(context.Options.RequestTicks / 2, 2 * context.Options.ElectionTicks, 10 * context.Options.ElectionTicks);

    /// <summary>Whether the change may be appended now. If not, it is either rejected or checked again at the next tick.</summary>
    /// <param name="request">The request.</param>
    /// <param name="members">The configuration in effect, which is committed and not joint.</param>
    /// <param name="refusal">Why the change is rejected, or null while responses are awaited.</param>
    public bool Allows(MembershipInput request, Configuration members, out RaftKvException? refusal)
    {
        refusal = request.Change.NeedsCaughtUp ? CheckCaughtUp(request.Change.Node) : null;
        if (refusal is not null)
            return false;
        if (request.Change.IsForced
            || Changer.EnterJoint(members, autoLeave: true, request.Change.Steps(), out Configuration next) != ChangeError.None
            || next.Voters.SequenceEqual(members.Voters))
        {
            return true;
        }
        context.Core.Wake();
        (long startTick, LogIndex commit) = request.QuorumCheckStart ??= (context.State.Tick, context.Core.Commit);
        long waited = context.State.Tick - startTick;
        PeerStatus[] voters = [.. context.Core.Status.Peers.Where(peer => members.IsVoter(peer.Peer))];
        NodeId[] missing =
            [.. voters.Where(peer => !peer.HasAnswered || peer.SilentTicks >= waited || peer.Match < commit).Select(peer => peer.Peer)];
        if (HasMajority(next, members, missing))
            return true;
        NodeId[] lost = waited >= _timeoutTicks ? missing : [.. voters.Where(peer => peer.SilentTicks >= _timeoutTicks).Select(peer => peer.Peer)];
        if (!HasMajority(next, members, lost))
        {
            refusal = Refusal(
                RaftKvError.UnhealthyCluster,
                $"Refused in an unhealthy cluster: with {MemberListText.Of(lost)} unreachable or lagging, the voters after this change "
                + $"({string.Join(", ", next.Voters.ToArray())}) would have no quorum. Start or remove those members first, or force the change.");
        }
        return false;
    }

    // A new witness votes immediately, but cannot respond before it is a member. It is assumed to start if all other voters respond.
    private static bool HasMajority(Configuration next, Configuration members, NodeId[] missing) => missing.Length == 0
        || 2 * next.Voters.ToArray().Count(voter => members.IsVoter(voter) && !missing.Contains(voter)) > next.Voters.Length;

    // As in etcd, a learner counts as caught up when it has 90% of the log.
    private RaftKvException? CheckCaughtUp(NodeId learner)
    {
        RaftStatus status = context.Core.Status;
        long matchIndex = status.Peers.FirstOrDefault(peer => peer.Peer == learner).Match.Value;
        return matchIndex >= 9 * (status.Last.Index.Value - matchIndex)
            ? null
            : Refusal(RaftKvError.LearnerNotReady, $"Member {learner} has not caught up: it has {matchIndex} of {status.Last.Index} entries.");
    }

    private RaftKvException Refusal(RaftKvError error, string message) =>
        new(message, WriteOutcome.NotApplied, context.Options.Self) { Error = error };
}
