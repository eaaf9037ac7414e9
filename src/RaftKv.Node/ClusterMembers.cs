using System.Net;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Workers;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node;

/// <summary>
/// Lists and changes the members of a running cluster. Thread-safe. A member that is not the leader forwards changes to the leader.
/// </summary>
/// <remarks>
/// A change completes when it is committed. A follower that forwarded it may see it a moment later. Changes run one at a time. A change that is
/// already in effect succeeds immediately, so a call with an unknown outcome is safe to repeat.
/// <para>
/// A change fails with a <see cref="RaftKvException"/> after <see cref="MemberOptionsBase.RequestTimeout"/> at the latest.
/// <see cref="RaftKvError.NotLeader"/>: no leader was reachable. <see cref="RaftKvError.MembershipRefused"/>: the change is invalid.
/// <see cref="RaftKvError.UnhealthyCluster"/>: it would lose the quorum (<see cref="MembershipChange.Force"/> overrides this).
/// <see cref="RaftKvError.Timeout"/>: the deadline passed, and the outcome reports whether the change may still take effect.
/// </para>
/// </remarks>
public sealed class ClusterMembers
{
    private readonly Func<RaftStatus> _getStatus;
    private readonly Func<MembershipChange, CancellationToken, Task> _applyChange;

    /// <summary>
    /// For nodes that do not run in a <see cref="RaftNode"/>, as in simulations. Changes are not forwarded: a follower rejects them with a leader
    /// hint.
    /// </summary>
    /// <param name="status">Returns the Raft status.</param>
    /// <param name="post">Passes requests to the driver.</param>
    internal ClusterMembers(Func<RaftStatus> status, Action<RequestInput> post)
        : this(status, (change, cancellationToken) => AwaitableMembershipChange.RunAsync(change, status(), post).OrCanceled(cancellationToken))
    {
    }

    /// <param name="status">Returns the Raft status.</param>
    /// <param name="change">Executes a change.</param>
    internal ClusterMembers(Func<RaftStatus> status, Func<MembershipChange, CancellationToken, Task> change) =>
        (_getStatus, _applyChange) = (status, change);

    /// <summary>Returns the members in ascending order of ID, at most one tick out of date. Only the leader knows their progress.</summary>
    public IReadOnlyList<ClusterMember> List()
    {
        RaftStatus status = _getStatus();
        return [.. status.Configuration.Members().Select(member => ToClusterMember(member, status))];
    }

    /// <summary>
    /// Adds a member; see <see cref="MembershipChange.Add"/>. Start the new node with <see cref="MemberOptionsBase.JoinsExisting"/>. A node that
    /// starts with <see cref="RaftNodeOptions.JoinThrough"/> needs no such call.
    /// </summary>
    public Task AddAsync(NodeId node, EndPoint address, CancellationToken cancellationToken = default) =>
        ChangeAsync(MembershipChange.Add(node, address), cancellationToken);

    /// <summary>Removes a member. The member stops automatically when it learns of its removal.</summary>
    public Task RemoveAsync(NodeId node, CancellationToken cancellationToken = default) =>
        ChangeAsync(MembershipChange.Remove(node), cancellationToken);

    /// <summary>Changes a member's address; see <see cref="MembershipChange.Move"/>.</summary>
    public Task MoveAsync(NodeId node, EndPoint address, CancellationToken cancellationToken = default) =>
        ChangeAsync(MembershipChange.Move(node, address), cancellationToken);

    /// <summary>Replaces a member; see <see cref="MembershipChange.Replace"/>.</summary>
    /// <remarks>The call does not wait until the new member votes. Until then, a cluster of three has two voters, and tolerates no failure.</remarks>
    public Task ReplaceAsync(NodeId replaced, NodeId node, EndPoint address, CancellationToken cancellationToken = default) =>
        ChangeAsync(MembershipChange.Replace(replaced, node, address), cancellationToken);

    /// <summary>
    /// Activates the newest log format that the leader's build supports. Call this if <see cref="MemberOptionsBase.ActivatesFormats"/> is off. It
    /// fails while a member is unreachable or does not support that format, and the error includes that member.
    /// </summary>
    public Task ActivateFormatAsync(CancellationToken cancellationToken = default) =>
        ChangeAsync(MembershipChange.ActivateFormat(), cancellationToken);

    /// <summary>Makes a voter the leader. Unlike <see cref="RaftNode.TransferLeadershipAsync"/>, this works on any member.</summary>
    /// <param name="node">The voter. Nothing happens if it is already the leader.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="RaftKvException">
    /// <see cref="RaftKvError.InvalidTarget"/>: the member is not a voter. Other errors are those of any change.
    /// </exception>
    public Task MoveLeaderAsync(NodeId node, CancellationToken cancellationToken = default) =>
        List().Any(member => member.NodeId == node && member.Kind == MemberKind.Voter)
            ? ChangeAsync(MembershipChange.TransferLeadership(node), cancellationToken)
            : Task.FromException(
                new RaftKvException($"Member {node} cannot become the leader, because it is not a voter that stores data.", WriteOutcome.NotApplied)
                { Error = RaftKvError.InvalidTarget });

    /// <summary>Applies a <see cref="MembershipChange"/>. Completes when the change is committed.</summary>
    public Task ChangeAsync(MembershipChange change, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(change);
        return cancellationToken.IsCancellationRequested
            ? Task.FromCanceled(cancellationToken)
            : _applyChange(change, cancellationToken).ToApplication();
    }

    private static ClusterMember ToClusterMember(NodeId member, RaftStatus status)
    {
        Configuration configuration = status.Configuration;
        PeerStatus? peer = null;
        foreach (PeerStatus candidate in status.Peers)
            peer = candidate.Peer == member ? candidate : peer;
        bool isSelfLeading = status.Role == Role.Leader && member == status.Self;
        LogIndex? match = isSelfLeading ? status.Durable : peer?.Match;
        return new ClusterMember
        {
            NodeId = member,
            Kind = MemberKindResolver.Of(member, configuration),
            Address = MemberEndPoint.TryParse(configuration.AddressOf(member) ?? "", out EndPoint? address) ? address : null,
            IsLeader = member == status.Leader,
            IsActive = isSelfLeading ? true : peer?.Active,
            Match = match,
            Formats = member == status.Self ? status.Formats : peer?.Formats,
            // A new leader starts every match index at zero, so that value says nothing about the member's log.
            Lag = match is { Value: > 0 } matchIndex ? Math.Max(0, status.Last.Index.Value - matchIndex.Value) : null,
        };
    }
}
