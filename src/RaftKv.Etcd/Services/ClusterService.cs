using System.Net;
using Google.Protobuf.Collections;
using Grpc.Core;
using Microsoft.Extensions.Options;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Members;
using RaftKv.Etcd.Wire;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Etcd.Services;

/// <summary>The Cluster service, which lists and changes the members.</summary>
internal sealed class ClusterService(
    KeyValueStore store, EtcdMemberRegistry members, ResponseHeaderFactory headers, IOptions<EtcdApiOptions> options, TimeProvider time)
        : Cluster.ClusterBase
{
    private const int MemberListPollCountMax = 50;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    public override Task<MemberListResponse> MemberList(MemberListRequest request, ServerCallContext context) =>
        Task.FromResult(new MemberListResponse { Header = headers.ForRevision(0), Members = { members.List() } });

    /// <summary>
    /// Adds a member. A future voter starts as a learner and is promoted when it has caught up. Adding it therefore cannot cost the quorum, and needs
    /// no quorum check.
    /// </summary>
    public override async Task<MemberAddResponse> MemberAdd(MemberAddRequest request, ServerCallContext context)
    {
        CancellationToken token = context.CancellationToken;
        EndPoint address = ParsePeerAddress(request.PeerURLs);
        IReadOnlyList<Member> existingMembers = members.List();
        RequireUnusedPeerUrls(request.PeerURLs, existingMembers);
        if (request.IsLearner && existingMembers.Count(member => member.IsLearner) >= options.Value.LearnersMax)
            throw EtcdErrorStatus.TooManyLearners.ToException();
        ulong id = EtcdIds.Member(request.PeerURLs, "", time.GetUtcNow());
        if (existingMembers.Any(member => member.ID == id))
            throw EtcdErrorStatus.MemberExists.ToException();
        Member addedMember = new() { ID = id, PeerURLs = { request.PeerURLs }, IsLearner = request.IsLearner };
        await members.AddAsync(new Member { ID = id, PeerURLs = { request.PeerURLs } }, token).ConfigureAwait(false);
        NodeId node = EtcdIds.Node(id);
        try
        {
            await ChangeMembershipAsync(
                request.IsLearner ? MembershipChange.AddLearner(node, address) : MembershipChange.Add(node, address),
                list => list.Any(member => member.NodeId == node),
                token).ConfigureAwait(false);
        }
        catch (RpcException)
        {
            await members.RemoveAsync(id, CancellationToken.None).ConfigureAwait(false);
            throw;
        }
        // A member that forwarded the change to the leader may not list the new member yet.
        IEnumerable<Member> otherMembers = members.List().Where(member => member.ID != id);
        return new MemberAddResponse
        {
            Header = headers.ForRevision(0),
            Member = addedMember,
            Members = { otherMembers.Append(addedMember).OrderBy(member => member.ID) },
        };
    }

    public override async Task<MemberRemoveResponse> MemberRemove(MemberRemoveRequest request, ServerCallContext context)
    {
        ClusterMember removedMember = members.FindByEtcdId(request.ID) ?? throw EtcdErrorStatus.MemberNotFound.ToException();
        if (options.Value.ChecksReconfiguration && removedMember.Kind == MemberKind.Voter)
            RequireQuorumAfterRemoving(request.ID);
        await ChangeMembershipAsync(
            options.Value.ChecksReconfiguration
                ? MembershipChange.Remove(removedMember.NodeId)
                : MembershipChange.Remove(removedMember.NodeId).Force(),
            list => removedMember.NodeId == store.Status.NodeId || list.All(member => member.NodeId != removedMember.NodeId),
            context.CancellationToken).ConfigureAwait(false);
        if (removedMember.NodeId != store.Status.NodeId)
            await members.RemoveAsync(request.ID, context.CancellationToken).ConfigureAwait(false);
        return new MemberRemoveResponse { Header = headers.ForRevision(0), Members = { members.List().Where(member => member.ID != request.ID) } };
    }

    public override async Task<MemberUpdateResponse> MemberUpdate(MemberUpdateRequest request, ServerCallContext context)
    {
        ClusterMember updatedMember = members.FindByEtcdId(request.ID) ?? throw EtcdErrorStatus.MemberNotFound.ToException();
        EndPoint address = ParsePeerAddress(request.PeerURLs);
        RequireUnusedPeerUrls(request.PeerURLs, members.List().Where(member => member.ID != request.ID));
        await ChangeMembershipAsync(
            MembershipChange.Move(updatedMember.NodeId, address), static _ => true, context.CancellationToken).ConfigureAwait(false);
        await members.UpdatePeerUrlsAsync(request.ID, request.PeerURLs, context.CancellationToken).ConfigureAwait(false);
        return new MemberUpdateResponse { Header = headers.ForRevision(0), Members = { members.List() } };
    }

    public override async Task<MemberPromoteResponse> MemberPromote(MemberPromoteRequest request, ServerCallContext context)
    {
        ClusterMember learner = members.FindByEtcdId(request.ID) ?? throw EtcdErrorStatus.MemberNotFound.ToException();
        if (learner.Kind != MemberKind.Learner)
            throw EtcdErrorStatus.NotLearner.ToException();
        await ChangeMembershipAsync(
            MembershipChange.PromoteIfCaughtUp(learner.NodeId),
            list => list.Any(member => member.NodeId == learner.NodeId && member.Kind != MemberKind.Learner),
            context.CancellationToken).ConfigureAwait(false);
        return new MemberPromoteResponse { Header = headers.ForRevision(0), Members = { members.List() } };
    }

    // Also waits briefly until the local member list shows the change, because the client's next request may depend on it.
    private async Task ChangeMembershipAsync(
        MembershipChange change, Func<IReadOnlyList<ClusterMember>, bool> isApplied, CancellationToken cancellationToken)
    {
        try
        {
            await store.Members.ChangeAsync(change, cancellationToken).ConfigureAwait(false);
            for (int polls = 0; polls < MemberListPollCountMax && !isApplied(store.Members.List()); polls++)
                await Task.Delay(PollInterval, time, cancellationToken).ConfigureAwait(false);
        }
        catch (RaftKvException e) when (e.Error is RaftKvError.MembershipRefused)
        {
            throw new Status(StatusCode.FailedPrecondition, $"etcdserver: {e.Message}").ToException();
        }
        catch (RaftKvException e) when (e.Error is RaftKvError.UnhealthyCluster or RaftKvError.LearnerNotReady)
        {
            throw (e.Error is RaftKvError.UnhealthyCluster ? EtcdErrorStatus.Unhealthy : EtcdErrorStatus.LearnerNotReady).ToException();
        }
        catch (RaftKvException e) when (e.Error is RaftKvError.NotLeader)
        {
            throw EtcdErrorStatus.TimedOut.ToException();
        }
    }

    // Checks that the started voters still form a quorum after the given member is removed.
    private void RequireQuorumAfterRemoving(ulong id)
    {
        Member[] remainingVoters = [.. members.List().Where(member => member.ID != id && !member.IsLearner)];
        if (remainingVoters.Count(member => member.Name.Length > 0) < (remainingVoters.Length / 2) + 1)
            throw EtcdErrorStatus.NotEnoughStartedMembers.ToException();
    }

    private static void RequireUnusedPeerUrls(IEnumerable<string> urls, IEnumerable<Member> otherMembers)
    {
        if (otherMembers.Any(member => member.PeerURLs.Intersect(urls).Any()))
            throw EtcdErrorStatus.PeerUrlExists.ToException();
    }

    // Validates all URLs, and uses the first.
    private static EndPoint ParsePeerAddress(RepeatedField<string> urls)
    {
        if (urls.Count == 0 || urls.Any(url => PeerUrl.Address(url) is null))
            throw EtcdErrorStatus.MemberUrlsInvalid.ToException();
        return PeerUrl.Address(urls[0])!;
    }
}
