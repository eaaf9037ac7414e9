using RaftKv.Commands;
using RaftKv.Housekeeping;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>The alarms as one batch of commands finds and leaves them, equal on all members.</summary>
/// <param name="transaction">The batch.</param>
/// <param name="current">Those that are on at its beginning, as <see cref="ReadAll(MvccStore)"/> has them.</param>
internal sealed class StoredAlarms(MvccWriteTransaction transaction, IReadOnlyList<StoreAlarm> current)
{
    /// <summary>Those that are on.</summary>
    public IReadOnlyList<StoreAlarm> Current { get; private set; } = current;

    /// <summary>What forbids puts and grants; 0 when nothing does.</summary>
    public AlarmKind Forbidding => Current.Count == 0 ? 0 : Current[0].Kind;

    /// <summary>The alarms of a store, by kind and member.</summary>
    public static List<StoreAlarm> ReadAll(MvccStore store)
    {
        using MvccReadTransaction snapshot = store.BeginRead();
        return ReadAll(snapshot);
    }

    /// <summary>The alarms of a view.</summary>
    public static List<StoreAlarm> ReadAll(MvccReadTransaction view) =>
        [.. view.ListBlobs(BlobNames.Alarms.Span, default, int.MaxValue).Select(Read)];

    /// <summary>Turns an alarm on or off. One that is on already stays as it is.</summary>
    public void Change(ChangeAlarmCommand change)
    {
        StoreAlarm alarm = change.Alarm;
        byte[] name = BlobNames.Alarm((byte)alarm.Kind, alarm.Member.Value);
        if (change.IsOver)
            transaction.DeleteBlob(name);
        else if (transaction.GetBlob(name) is null)
            transaction.PutBlob(name, Write(alarm));
        LookAgain();
    }

    /// <summary>Some may have been placed or deleted as they are.</summary>
    public void LookAgain() => Current = ReadAll(transaction);

    /// <summary>The alarms as a batch finds or leaves them.</summary>
    public static List<StoreAlarm> ReadAll(MvccWriteTransaction batch) =>
        [.. batch.ListBlobs(BlobNames.Alarms.Span, default, int.MaxValue).Select(Read)];

    /// <summary>What is stored under an alarm's name.</summary>
    public static byte[] Write(StoreAlarm alarm) => [alarm.EndsByItself ? (byte)1 : (byte)0];

    private static StoreAlarm Read(NamedBlob blob)
    {
        (byte kind, long member) = BlobNames.AlarmOf(blob.Name.Span);
        return new StoreAlarm { Kind = (AlarmKind)kind, Member = new NodeId(member), EndsByItself = blob.Value.Span[0] == 1 };
    }
}
