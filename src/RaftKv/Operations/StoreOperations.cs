using System.Runtime.CompilerServices;
using RaftKv.Housekeeping;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Operations;

/// <summary>
/// The administrative operations that <c>raftkv</c> and the console use. You can also call them from your own endpoints. They work on any member, and
/// are thread-safe.
/// </summary>
public sealed class StoreOperations
{
    private readonly string _clusterId;
    private readonly Func<KeyValueStoreStatus> _getStatus;
    private readonly Func<ClusterMembers> _getMembers;
    private readonly StoreAlarms _alarms;

    internal StoreOperations(string clusterId, Func<KeyValueStoreStatus> status, Func<ClusterMembers> members, StoreAlarms alarms) =>
        (_clusterId, _getStatus, _getMembers, _alarms) = (clusterId, status, members, alarms);

    internal string? Zone { get; init; }

    /// <summary>Serves requests about jobs and queues, and returns JSON. RaftKv.Hosting sets it, because both are built on the store.</summary>
    internal Func<OperatorRequest, CancellationToken, Task<string>>? JobAndQueueHandler { get; set; }

    /// <summary>Returns the status of this member and its cluster. It is at most one tick old.</summary>
    public MemberStatus GetStatus()
    {
        KeyValueStoreStatus status = _getStatus();
        return new MemberStatus
        {
            ClusterId = _clusterId,
            Member = status.NodeId.Value,
            Zone = Zone,
            Role = status.Role,
            Term = status.Term.Value,
            Leader = status.Leader?.Value,
            Committed = status.Committed.Value,
            Applied = status.Applied.Value,
            Revision = status.Revision,
            StoreBytes = status.StoreBytes,
            NotReadyReason = status.NotReadyReason,
            Conflict = status.Conflict,
            Fault = status.Fault?.Message,
            FailuresTolerated = status.Health?.FailuresTolerated,
            Activity = status.Health is { IsDegraded: true } health ? health.Activity : null,
            Alarms = DistinctKinds(_alarms.Current),
            Members = [.. _getMembers().List().Select(MemberEntry.Of)],
        };
    }

    /// <summary>Changes the cluster's membership. The call returns when the change is committed.</summary>
    /// <exception cref="RaftKvException">
    /// With <see cref="RaftKvError.InvalidTarget"/>, the change is invalid. For other errors, see <see cref="ClusterMembers"/>.
    /// </exception>
    [AsyncMethodBuilder(typeof(ApplicationTaskBuilder))]
    public async Task ChangeMembersAsync(MembershipOrder order, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(order);
        await _getMembers().ChangeAsync(order.ToChange(), cancellationToken).InPlace();
    }

    /// <summary>Makes a voter the leader; see <see cref="ClusterMembers.MoveLeaderAsync"/>.</summary>
    public Task MoveLeaderAsync(long member, CancellationToken cancellationToken = default) =>
        _getMembers().MoveLeaderAsync(new NodeId(member), cancellationToken);

    /// <summary>Clears all alarms. An alarm is raised again if its cause persists.</summary>
    /// <returns>The kinds of the alarms that were active.</returns>
    [AsyncMethodBuilder(typeof(ApplicationTaskBuilder<>))]
    public async Task<IReadOnlyList<AlarmKind>> DisarmAsync(CancellationToken cancellationToken = default)
    {
        IReadOnlyList<StoreAlarm> alarms = await _alarms.ListAsync(cancellationToken).InPlace();
        foreach (StoreAlarm alarm in alarms)
            await _alarms.EndAsync(alarm.Kind, alarm.Member, cancellationToken).InPlace();
        return DistinctKinds(alarms);
    }

    private static AlarmKind[] DistinctKinds(IEnumerable<StoreAlarm> alarms) => [.. alarms.Select(static alarm => alarm.Kind).Distinct()];
}
