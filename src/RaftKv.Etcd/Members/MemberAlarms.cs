using RaftKv.Etcd.Wire;
using RaftKv.Housekeeping;

namespace RaftKv.Etcd.Members;

/// <summary>The store's alarms as clients of etcd know them: each is a member's, by its number for clients.</summary>
internal sealed class MemberAlarms(KeyValueStore store, MemberRegistry members)
{
    /// <summary>The alarms that are on, as this member knows it.</summary>
    public IEnumerable<AlarmMember> Current => store.Alarms.Current.Select(Describe);

    /// <summary>The alarms that are on, as the leader knows it.</summary>
    public async Task<IEnumerable<AlarmMember>> ListAsync(CancellationToken cancellationToken) =>
        (await store.Alarms.ListAsync(cancellationToken).ConfigureAwait(false)).Select(Describe);

    /// <summary>Turns an alarm on.</summary>
    /// <returns>The alarm.</returns>
    public async Task<AlarmMember> RaiseAsync(ulong member, AlarmType type, CancellationToken cancellationToken)
    {
        await store.Alarms.RaiseAsync((AlarmKind)type, EtcdIds.Node(member), cancellationToken).ConfigureAwait(false);
        return new AlarmMember { MemberID = member, Alarm = type };
    }

    /// <summary>Turns an alarm off.</summary>
    /// <returns>The alarm; null when it was not on.</returns>
    public async Task<AlarmMember?> DisarmAsync(ulong member, AlarmType type, CancellationToken cancellationToken)
    {
        AlarmMember alarm = new() { MemberID = member, Alarm = type };
        if (!(await ListAsync(cancellationToken).ConfigureAwait(false)).Contains(alarm))
            return null;
        await store.Alarms.EndAsync((AlarmKind)type, EtcdIds.Node(member), cancellationToken).ConfigureAwait(false);
        return alarm;
    }

    /// <summary>Sees to it that a client that was refused a write because the store is full finds the alarm when it looks.</summary>
    public async Task NoteFullAsync(CancellationToken cancellationToken)
    {
        if (store.Alarms.Current.Any(alarm => alarm.Kind == AlarmKind.NoSpace))
            return;
        try
        {
            await store.Alarms.RaiseAsync(AlarmKind.NoSpace, cancellationToken: cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e) when (e is RaftKvException or OperationCanceledException)
        {
            // The refusal is what the client has to hear of. The leader looks every second, and raises it then.
        }
    }

    private AlarmMember Describe(StoreAlarm alarm) => new() { MemberID = members.IdOf(alarm.Member), Alarm = (AlarmType)alarm.Kind };
}
