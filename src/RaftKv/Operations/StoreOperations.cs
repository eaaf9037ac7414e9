using RaftKv.Housekeeping;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Operations;

/// <summary>
/// What operators ask of a member, in plain values. <c>raftkv</c>, the console and an application's own endpoints all end here. Any member takes
/// any of it, from any thread.
/// </summary>
public sealed class StoreOperations
{
    private readonly string _clusterId;
    private readonly Func<KeyValueStoreStatus> _status;
    private readonly Func<ClusterMembers> _members;
    private readonly StoreAlarms _alarms;

    internal StoreOperations(string clusterId, Func<KeyValueStoreStatus> status, Func<ClusterMembers> members, StoreAlarms alarms) =>
        (_clusterId, _status, _members, _alarms) = (clusterId, status, members, alarms);

    /// <summary>How this member and its cluster are, at most a tick ago.</summary>
    public MemberStatus GetStatus()
    {
        KeyValueStoreStatus status = _status();
        return new MemberStatus
        {
            ClusterId = _clusterId,
            Member = status.NodeId.Value,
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
            Alarms = Kinds(_alarms.Current),
            Members = [.. _members().List().Select(Describe)],
        };
    }

    /// <summary>Changes who belongs to the cluster; completes when that is committed.</summary>
    /// <exception cref="RaftKvException"><see cref="RaftKvError.InvalidTarget"/>: it is no change. See <see cref="ClusterMembers"/>.</exception>
    public async Task ChangeMembersAsync(MembershipOrder order, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(order);
        await _members().ChangeAsync(order.ToChange(), cancellationToken).InPlace();
    }

    /// <summary>Makes a voter the leader; see <see cref="ClusterMembers.MoveLeaderAsync"/>.</summary>
    public Task MoveLeaderAsync(long member, CancellationToken cancellationToken = default) =>
        _members().MoveLeaderAsync(new NodeId(member), cancellationToken);

    /// <summary>Ends all alarms. One whose cause is still there comes back.</summary>
    /// <returns>The kinds of those that were on.</returns>
    public async Task<IReadOnlyList<AlarmKind>> DisarmAsync(CancellationToken cancellationToken = default)
    {
        IReadOnlyList<StoreAlarm> alarms = await _alarms.ListAsync(cancellationToken).InPlace();
        foreach (StoreAlarm alarm in alarms)
            await _alarms.EndAsync(alarm.Kind, alarm.Member, cancellationToken).InPlace();
        return Kinds(alarms);
    }

    private static AlarmKind[] Kinds(IEnumerable<StoreAlarm> alarms) => [.. alarms.Select(static alarm => alarm.Kind).Distinct()];

    private static MemberEntry Describe(ClusterMember member) => new()
    {
        Member = member.NodeId.Value,
        Kind = member.Kind,
        Address = member.Address is { } address ? MemberEndPoint.Format(address) : null,
        Lag = member.Lag,
    };
}
