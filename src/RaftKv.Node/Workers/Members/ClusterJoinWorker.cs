using System.Net;
using RaftKv.Node.Threads;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>
/// Asks to join an existing cluster through one known member, until it succeeds. That member returns the leader, which adds this node as usual. The
/// request is idempotent, so the next start recovers from a crash at any point.
/// </summary>
internal sealed class ClusterJoinWorker(
    IHostedGroup group, IMembershipForwarder forwarder, HostServices host, RaftNodeOptions options, EndPoint localAddress)
{
    private readonly Backoff _backoff = Backoff.ForPeerReconnects((ulong)host.Scheduler.NextRandom());
    private readonly MembershipRequest _request = new(group.Id, MembershipChange.Add(options.NodeId, localAddress));
    private NodeId _leader;
    private EndPoint _contactAddress = options.JoinThrough!;
    private string _lastLoggedRefusalReason = "";

    /// <summary>Completes when this node belongs to the cluster or the token is cancelled. Never throws.</summary>
    public async Task RunAsync(CancellationToken stopping)
    {
        while (!stopping.IsCancellationRequested && !group.Status.Raft.Configuration.IsMember(options.NodeId))
        {
            MembershipCallResult callResult = await RequestJoinAsync(stopping).OnExecutor();
            if (callResult.Response?.Status == MembershipResponseStatus.Done)
            {
                NodeLog.JoinDone(host.Logger, options.NodeId, group.Id, _contactAddress);
                return;
            }
            if (stopping.IsCancellationRequested)
                return;
            if (!TryFollowRedirect(callResult.Response))
            {
                LogRefusal(callResult.Response?.Reason ?? callResult.FailureReason);
                (_leader, _contactAddress) = (NodeId.None, options.JoinThrough!);
                await InterruptibleDelay.WaitAsync(_backoff.NextDelay(), host.Clock, stopping).OnExecutor();
            }
        }
    }

    private async Task<MembershipCallResult> RequestJoinAsync(CancellationToken stopping)
    {
        // The leader responds within its own request timeout, which may be longer than this node's.
        using CancellationTokenSource timeoutSource = new(2 * options.RequestTimeout, host.Clock);
        using CancellationTokenSource linkedCancellation = CancellationTokenSource.CreateLinkedTokenSource(timeoutSource.Token, stopping);
        return await forwarder.SendMembershipRequestAsync(_leader, _contactAddress, _request, linkedCancellation.Token).OnExecutor();
    }

    // Follows only one redirect from the known member, because a deposed leader's hint is unreliable.
    private bool TryFollowRedirect(MembershipResponse? response)
    {
        if (_leader != NodeId.None || response is not { Status: MembershipResponseStatus.NotLeader } || response.Leader == NodeId.None
            || !MemberEndPoint.TryParse(response.LeaderAddress, out EndPoint? address))
        {
            return false;
        }
        (_leader, _contactAddress) = (response.Leader, address);
        return true;
    }

    private void LogRefusal(string reason)
    {
        if (reason == _lastLoggedRefusalReason)
            return;
        _lastLoggedRefusalReason = reason;
        NodeLog.JoinRefused(host.Logger, options.NodeId, group.Id, _contactAddress, reason);
    }
}
