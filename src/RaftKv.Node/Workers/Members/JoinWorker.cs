using System.Net;
using RaftKv.Node.Threads;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>
/// Asks to join an existing cluster through one known member, until it succeeds. That member returns the leader, which adds this node as usual. The
/// request is idempotent, so the next start recovers from a crash at any point.
/// </summary>
internal sealed class JoinWorker(
    IHostedGroup group, ITransport transport, HostServices host, RaftNodeOptions options, EndPoint own)
{
    private readonly Backoff _pause = Backoff.ForMembers((ulong)host.Scheduler.NextRandom());
    private readonly MembershipRequest _request = new(group.Id, MembershipChange.Add(options.NodeId, own));
    private NodeId _leader;
    private EndPoint _address = options.JoinThrough!;
    private string _loggedReason = "";

    /// <summary>Completes when this node belongs to the cluster or the token is cancelled. Never throws.</summary>
    public async Task RunAsync(CancellationToken stopping)
    {
        while (!stopping.IsCancellationRequested && !group.Status.Raft.Configuration.IsMember(options.NodeId))
        {
            MembershipReply reply = await AskAsync(stopping).ConfigureAwait(true);
            if (reply.Answer?.Verdict == MembershipVerdict.Done)
            {
                NodeLog.JoinDone(host.Logger, options.NodeId, group.Id, _address);
                return;
            }
            if (stopping.IsCancellationRequested)
                return;
            if (!TryFollowRedirect(reply.Answer))
            {
                Tell(reply.Answer?.Reason ?? reply.Reason);
                (_leader, _address) = (NodeId.None, options.JoinThrough!);
                await Pause.ForAsync(_pause.Next(), host.Time, stopping).ConfigureAwait(true);
            }
        }
    }

    private async Task<MembershipReply> AskAsync(CancellationToken stopping)
    {
        // The leader responds within its own request timeout, which may be longer than this node's.
        using CancellationTokenSource patience = new(2 * options.RequestTimeout, host.Time);
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(patience.Token, stopping);
        return await ((TcpTransport)transport).AskMembershipAsync(_leader, _address, _request, either.Token).ConfigureAwait(true);
    }

    // Follows only one redirect from the known member, because a deposed leader's hint is unreliable.
    private bool TryFollowRedirect(MembershipAnswer? answer)
    {
        if (_leader != NodeId.None || answer is not { Verdict: MembershipVerdict.NotLeader } || answer.Leader == NodeId.None
            || !MemberEndPoint.TryParse(answer.LeaderAddress, out EndPoint? address))
        {
            return false;
        }
        (_leader, _address) = (answer.Leader, address);
        return true;
    }

    private void Tell(string reason)
    {
        if (reason == _loggedReason)
            return;
        _loggedReason = reason;
        NodeLog.JoinRefused(host.Logger, options.NodeId, group.Id, _address, reason);
    }
}
