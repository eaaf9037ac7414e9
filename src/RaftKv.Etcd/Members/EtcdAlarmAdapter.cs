using RaftKv.Etcd.Wire;
using RaftKv.Housekeeping;

namespace RaftKv.Etcd.Members;

/// <summary>Presents the store's alarms in etcd's form, where each alarm has an etcd member ID.</summary>
internal sealed class EtcdAlarmAdapter(KeyValueStore store, EtcdMemberRegistry members)
{
    /// <summary>The active alarms, from local state.</summary>
    public IEnumerable<AlarmMember> ActiveAlarms => store.Alarms.Current.Select(ToEtcdAlarm);

    /// <summary>Lists the active alarms with a linearizable read.</summary>
    public async Task<IEnumerable<AlarmMember>> ListAsync(CancellationToken cancellationToken) =>
        (await store.Alarms.ListAsync(cancellationToken).ConfigureAwait(false)).Select(ToEtcdAlarm);

    /// <summary>Raises an alarm.</summary>
    /// <returns>The alarm.</returns>
    public async Task<AlarmMember> RaiseAsync(ulong memberId, AlarmType type, CancellationToken cancellationToken)
    {
        await store.Alarms.RaiseAsync((AlarmKind)type, EtcdIds.Node(memberId), cancellationToken).ConfigureAwait(false);
        return new AlarmMember { MemberID = memberId, Alarm = type };
    }

    /// <summary>Disarms an alarm.</summary>
    /// <returns>The alarm, or null if it was not active.</returns>
    public async Task<AlarmMember?> DisarmAsync(ulong memberId, AlarmType type, CancellationToken cancellationToken)
    {
        AlarmMember alarm = new() { MemberID = memberId, Alarm = type };
        if (!(await ListAsync(cancellationToken).ConfigureAwait(false)).Contains(alarm))
            return null;
        await store.Alarms.EndAsync((AlarmKind)type, EtcdIds.Node(memberId), cancellationToken).ConfigureAwait(false);
        return alarm;
    }

    /// <summary>Raises the NoSpace alarm, so that a client whose write was rejected finds it in the alarm list.</summary>
    public async Task RaiseNoSpaceAsync(CancellationToken cancellationToken)
    {
        if (store.Alarms.Current.Any(alarm => alarm.Kind == AlarmKind.NoSpace))
            return;
        try
        {
            await store.Alarms.RaiseAsync(AlarmKind.NoSpace, cancellationToken: cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e) when (e is RaftKvException or OperationCanceledException)
        {
            // Ignore this error, because the client needs the original one. The leader checks the space every second, and raises the alarm then.
        }
    }

    private AlarmMember ToEtcdAlarm(StoreAlarm alarm) => new() { MemberID = members.EtcdIdOf(alarm.Member), Alarm = (AlarmType)alarm.Kind };
}
