using RaftKv.Commands;
using RaftKv.Housekeeping;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>The alarms as one batch reads and changes them. They are identical on all members.</summary>
/// <param name="transaction">The batch.</param>
/// <param name="activeAlarms">The active alarms at the start of the batch, as <see cref="ReadAll(MvccStore)"/> returns them.</param>
internal sealed class StoredAlarmTable(MvccWriteTransaction transaction, IReadOnlyList<StoreAlarm> activeAlarms)
{
    /// <summary>The active alarms.</summary>
    public IReadOnlyList<StoreAlarm> ActiveAlarms { get; private set; } = activeAlarms;

    /// <summary>Returns the kind of the alarm that rejects a command, or null if there is none.</summary>
    public static AlarmKind? FindBlockingAlarm(StoreCommand command, IReadOnlyList<StoreAlarm> alarms) => alarms.Count == 0 || !command.CanGrowStore
        ? null
        : command.ReservedSpaceReason == ReservedSpaceAccessReason.None ? alarms[0].Kind
        : alarms.FirstOrDefault(static alarm => alarm.Kind != AlarmKind.NoSpace)?.Kind;

    /// <summary>The alarms of a store, by kind and member.</summary>
    public static List<StoreAlarm> ReadAll(MvccStore store)
    {
        using MvccReadTransaction snapshot = store.BeginRead();
        return ReadAll(snapshot);
    }

    /// <summary>The alarms of a view.</summary>
    public static List<StoreAlarm> ReadAll(MvccReadTransaction view) =>
        [.. view.ListBlobs(BlobNames.AlarmPrefix.Span, default, int.MaxValue).Select(Decode)];

    /// <summary>Raises or clears an alarm. Raising an active alarm changes nothing.</summary>
    public void ApplyChange(ChangeAlarmCommand change)
    {
        StoreAlarm alarm = change.Alarm;
        byte[] name = BlobNames.ForAlarm((byte)alarm.Kind, alarm.Member.Value);
        if (change.ClearsAlarm)
            transaction.DeleteBlob(name);
        else if (transaction.GetBlob(name) is null)
            transaction.PutBlob(name, Encode(alarm));
        Reload();
    }

    /// <summary>Reloads the alarms after their blobs may have changed.</summary>
    public void Reload() => ActiveAlarms = ReadAll(transaction);

    /// <summary>The alarms, including the batch's changes.</summary>
    public static List<StoreAlarm> ReadAll(MvccWriteTransaction batch) =>
        [.. batch.ListBlobs(BlobNames.AlarmPrefix.Span, default, int.MaxValue).Select(Decode)];

    /// <summary>Encodes the value of an alarm's blob.</summary>
    public static byte[] Encode(StoreAlarm alarm) => [alarm.EndsByItself ? (byte)1 : (byte)0];

    private static StoreAlarm Decode(NamedBlob blob)
    {
        (byte kind, long member) = BlobNames.ParseAlarm(blob.Name.Span);
        return new StoreAlarm { Kind = (AlarmKind)kind, Member = new NodeId(member), EndsByItself = blob.Value.Span[0] == 1 };
    }
}
