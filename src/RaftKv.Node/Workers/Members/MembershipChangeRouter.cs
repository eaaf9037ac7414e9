using System.Net;
using RaftKv.Node.Threads;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>Routes membership changes to the leader: to the local driver if this member leads, and otherwise over the network.</summary>
internal sealed class MembershipChangeRouter(
    IHostedGroup group, IHostTransport transport, PeerRegistry peers, TimeProvider clock, RaftNodeOptions options)
{
    /// <summary>Completes when the change is committed.</summary>
    /// <exception cref="RaftKvException">The change failed or its outcome is unknown. The exception's outcome says which.</exception>
    public async Task ChangeAsync(MembershipChange change, CancellationToken cancellationToken)
    {
        using CancellationTokenSource timeoutSource = new(options.RequestTimeout, clock);
        using CancellationTokenSource linkedCancellation = CancellationTokenSource.CreateLinkedTokenSource(timeoutSource.Token, cancellationToken);
        Backoff backoff = Backoff.ForPeerReconnects((ulong)Scheduler.FromTimeProvider(clock).NextRandom());
        bool mayHaveTakenEffect = false;
        LogIndex previousConfigurationIndex = group.Status.Raft.ConfigurationIndex;
        while (true)
        {
            RaftKvException? failure = await TryChangeAsync(change, linkedCancellation.Token).InPlace();
            if (failure is null)
            {
                await WaitUntilInLocalStatusAsync(change, previousConfigurationIndex, linkedCancellation.Token).InPlace();
                return;
            }
            cancellationToken.ThrowIfCancellationRequested();
            // Changes are idempotent, so a retry is safe. It is needed because a leader that removes itself often stops before it responds.
            mayHaveTakenEffect |= failure.Outcome == WriteOutcome.Unknown;
            if (mayHaveTakenEffect && failure.Outcome != WriteOutcome.Unknown)
                failure = CreateError(failure.Error, failure.Message, WriteOutcome.Unknown, failure.LeaderHint);
            bool isTransient = failure.Error is RaftKvError.NotLeader or RaftKvError.Timeout;
            // A member without a transport is the only one, and becomes the leader shortly after its start.
            bool canReachLeader = transport.IsStandalone || FindForwarder(failure.LeaderHint) is not null;
            if (!isTransient || timeoutSource.IsCancellationRequested || !canReachLeader)
                throw failure;
            await InterruptibleDelay.WaitAsync(backoff.NextDelay(), clock, linkedCancellation.Token).InPlace();
            cancellationToken.ThrowIfCancellationRequested();
            if (timeoutSource.IsCancellationRequested)
                throw failure;
        }
    }

    // Waits briefly for the committed change to appear in the local status, so that the caller's next query sees it. Another change may have
    // superseded it by then.
    private async Task WaitUntilInLocalStatusAsync(MembershipChange change, LogIndex previousConfigurationIndex, CancellationToken token)
    {
        using CancellationTokenSource timeoutSource = new(options.ElectionTicks * options.TickInterval, clock);
        using CancellationTokenSource linkedCancellation = CancellationTokenSource.CreateLinkedTokenSource(timeoutSource.Token, token);
        try
        {
            await group.StatusPublisher.WaitUntilAsync(IsChangeVisible, linkedCancellation.Token).InPlace();
        }
        catch (OperationCanceledException)
        {
            // The change is committed regardless.
        }

        bool IsChangeVisible(RaftNodeStatus status) => status.StopReason is not null || (change.IsLeadershipTransfer
            ? status.Raft.Leader == change.Node
            : change.IsInEffect(status.Raft.Configuration, options.SupportedLogFormats.Max)
                || (status.Raft.ConfigurationIndex > previousConfigurationIndex && !status.Raft.Configuration.IsJoint));
    }

    // Returns null on success. A retry can help only if no leader was reached in time.
    private async Task<RaftKvException?> TryChangeAsync(MembershipChange change, CancellationToken token)
    {
        try
        {
            await group.ChangeMembershipAsync(change).OrCanceled(token).InPlace();
            return null;
        }
        catch (OperationCanceledException)
        {
            return CreateError(RaftKvError.Timeout, change.DescribeTimeout(group.Status.Raft.Configuration), WriteOutcome.Unknown, null);
        }
        catch (RaftKvException e)
        {
            return e.Error == RaftKvError.NotLeader && e.LeaderHint is { } leader && peers.FindAddress(leader) is { } address
                && FindForwarder(leader) is { } forwarder
                    ? await ForwardToLeaderAsync(forwarder, leader, address, change, token).InPlace()
                    : e;
        }
    }

    // Returns null if no request can reach the leader. The caller then gets the leader's ID at once, and can make the change there.
    private IMembershipForwarder? FindForwarder(NodeId? leader) =>
        transport.MembershipForwarder is { } forwarder && (leader is not { } member || forwarder.CanForwardTo(member)) ? forwarder : null;

    private async Task<RaftKvException?> ForwardToLeaderAsync(
        IMembershipForwarder forwarder, NodeId leader, EndPoint address, MembershipChange change, CancellationToken token)
    {
        MembershipCallResult callResult =
            await forwarder.SendMembershipRequestAsync(leader, address, new MembershipRequest(group.Id, change), token).InPlace();
        if (callResult.Response is not { } response)
        {
            string problem = callResult.MayHaveBeenDelivered ? "received the request but did not respond" : "is the leader but is unreachable";
            string message = $"Member {leader} {problem}: {callResult.FailureReason}.";
            return callResult.MayHaveBeenDelivered
                ? CreateError(RaftKvError.Timeout, message, WriteOutcome.Unknown, leader)
                : CreateError(RaftKvError.NotLeader, message, WriteOutcome.NotApplied, leader);
        }
        NodeId? leaderHint = response.Leader == NodeId.None ? null : response.Leader;
        return response.Status switch
        {
            MembershipResponseStatus.Done => null,
            MembershipResponseStatus.NotLeader => CreateError(RaftKvError.NotLeader, response.Reason, WriteOutcome.NotApplied, leaderHint),
            MembershipResponseStatus.Refused => CreateError(RaftKvError.MembershipRefused, response.Reason, WriteOutcome.NotApplied, leaderHint),
            MembershipResponseStatus.Unhealthy => CreateError(RaftKvError.UnhealthyCluster, response.Reason, WriteOutcome.NotApplied, leaderHint),
            MembershipResponseStatus.LearnerNotReady => CreateError(
                RaftKvError.LearnerNotReady, response.Reason, WriteOutcome.NotApplied, leaderHint),
            MembershipResponseStatus.NotDone => CreateError(RaftKvError.Timeout, response.Reason, WriteOutcome.NotApplied, leaderHint),
            _ => CreateError(RaftKvError.Timeout, response.Reason, WriteOutcome.Unknown, leaderHint),
        };
    }

    private static RaftKvException CreateError(RaftKvError error, string message, WriteOutcome outcome, NodeId? leader) =>
        new(message, outcome, leader) { Error = error };
}
