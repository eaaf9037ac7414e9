using System.Runtime.CompilerServices;
using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Housekeeping;

/// <summary>
/// The cluster's alarms. While an alarm is active, every member rejects puts, transactions that contain a put, and new leases. Reads, deletes,
/// compaction and existing leases keep working. The leader raises an alarm, and clears it when its cause is gone.
/// Queue consumers keep working under <see cref="AlarmKind.NoSpace"/>.
/// </summary>
public sealed class StoreAlarms
{
    private readonly IRaftNode _node;
    private readonly KeyValueStateMachine _machine;
    private readonly StoreProposer _proposer;

    internal StoreAlarms(IRaftNode node, KeyValueStateMachine machine, StoreProposer proposer) =>
        (_node, _machine, _proposer) = (node, machine, proposer);

    /// <summary>The active alarms according to this member's local state, which may be stale.</summary>
    public IReadOnlyList<StoreAlarm> Current => _machine.Metadata.Alarms;

    /// <summary>Lists the active alarms, with a linearizable read.</summary>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<IReadOnlyList<StoreAlarm>> ListAsync(CancellationToken cancellationToken = default)
    {
        await _node.ReadBarrierAsync(cancellationToken).InPlace();
        return Current;
    }

    /// <summary>Raises an alarm that stays active until <see cref="EndAsync"/>. An alarm that is already active is unchanged.</summary>
    /// <param name="kind">The kind of alarm.</param>
    /// <param name="member">The member to raise it for. Default null, for this member.</param>
    /// <param name="cancellationToken">Cancels the wait. The alarm may still be raised.</param>
    public ValueTask RaiseAsync(AlarmKind kind, NodeId? member = null, CancellationToken cancellationToken = default) =>
        ChangeAsync(kind, member, clearsAlarm: false, cancellationToken);

    /// <summary>Clears an alarm, if it is active. The leader raises it again if its cause persists.</summary>
    /// <param name="kind">The kind of alarm.</param>
    /// <param name="member">The member that it was raised for. Default null, for this member.</param>
    /// <param name="cancellationToken">Cancels the wait. The alarm may still be cleared.</param>
    public ValueTask EndAsync(AlarmKind kind, NodeId? member = null, CancellationToken cancellationToken = default) =>
        ChangeAsync(kind, member, clearsAlarm: true, cancellationToken);

    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder))]
    private async ValueTask ChangeAsync(AlarmKind kind, NodeId? member, bool clearsAlarm, CancellationToken cancellationToken)
    {
        if (!Enum.IsDefined(kind))
            throw new ArgumentOutOfRangeException(nameof(kind), kind, "There is no such alarm.");
        StoreAlarm alarm = new() { Kind = kind, Member = member ?? _node.Status.NodeId, EndsByItself = false };
        await _proposer.RunAsync(new ChangeAlarmCommand(alarm, clearsAlarm), cancellationToken).InPlace();
    }
}
