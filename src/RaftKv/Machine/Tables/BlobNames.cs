using System.Buffers.Binary;
using RaftKv.Commands;
using RaftKv.Housekeeping;

namespace RaftKv.Machine;

/// <summary>The names of the blobs that the state machine stores besides the keys: one byte for the kind, followed by an identifier.</summary>
internal static class BlobNames
{
    private const byte LeaseKind = 1;
    private const byte RecordKind = 2;
    private const byte SessionKind = 3;
    private const byte AlarmKind = 4;
    private const byte RestoreProgressKind = 5;
    private const byte ClockKind = 6;
    private const byte ErasureKind = 7;
    private const byte EndedLeaseKind = 9;

    /// <summary>The maximum length of a name.</summary>
    public const int NameBytesMax = 128;

    /// <summary>The length of a name that consists of a kind and a number.</summary>
    public const int NumberedNameBytes = 9;

    /// <summary>The name of the record in which the leader tracks its backups.</summary>
    public const string BackupRecordName = "raftkv/backup";

    /// <summary>The name of the record in which the leader keeps the ages of revisions.</summary>
    public const string RevisionAgesRecordName = "raftkv/revision-ages";

    /// <summary>The name prefix of all leases.</summary>
    public static ReadOnlyMemory<byte> LeasePrefix { get; } = new byte[] { LeaseKind };

    /// <summary>The name prefix of the leases in <see cref="TtlLeaseIdRange"/>.</summary>
    public static ReadOnlyMemory<byte> TtlLeasePrefix { get; } = ForLease(TtlLeaseIdRange.FirstId).AsMemory(
        0, 1 + TtlLeaseIdRange.SharedIdPrefixBytes);

    /// <summary>The name of the <see cref="ClusterClockRecord"/>.</summary>
    public static ReadOnlyMemory<byte> ClusterClock { get; } = new byte[] { ClockKind };

    /// <summary>The name of a lease: its ID, big-endian.</summary>
    public static byte[] ForLease(long id) => NameWithNumber(LeaseKind, id);

    public static Span<byte> ForLease(long id, Span<byte> name) => WriteName(name, LeaseKind, id);

    /// <summary>Parses the ID from the name of a lease.</summary>
    public static long ParseLeaseId(ReadOnlySpan<byte> name) => BinaryPrimitives.ReadInt64BigEndian(name[1..]);

    /// <summary>The name of the next slot's number in the ring of ended leases. It is also a prefix of <see cref="EndedLeaseSlotPrefix"/>.</summary>
    public static ReadOnlyMemory<byte> NextEndedLeaseSlot { get; } = new byte[] { EndedLeaseKind };

    /// <summary>The name prefix of the slots in the ring of ended leases.</summary>
    public static ReadOnlyMemory<byte> EndedLeaseSlotPrefix { get; } = new byte[] { EndedLeaseKind, 0 };

    /// <summary>The name of a slot in the ring of ended leases: its number, big-endian.</summary>
    public static byte[] ForEndedLeaseSlot(long slot) => NameWithNumber(EndedLeaseKind, slot);

    /// <summary>The name prefix of all parts of sessions.</summary>
    public static ReadOnlyMemory<byte> SessionPrefix { get; } = new byte[] { SessionKind };

    /// <summary>The name of a part of a session: the session ID and the 4-byte part number, big-endian.</summary>
    public static byte[] ForSessionBlock(long id, int blockIndex)
    {
        byte[] name = new byte[13];
        WriteName(name, SessionKind, id);
        BinaryPrimitives.WriteInt32BigEndian(name.AsSpan(9), blockIndex);
        return name;
    }

    /// <summary>Parses the name of a part of a session.</summary>
    public static (long Id, int Part) ParseSession(ReadOnlySpan<byte> name) =>
        (BinaryPrimitives.ReadInt64BigEndian(name[1..]), BinaryPrimitives.ReadInt32BigEndian(name[9..]));

    /// <summary>The name of a record's blob.</summary>
    public static byte[] ForRecord(ReadOnlySpan<byte> recordName) => [RecordKind, .. recordName];

    /// <summary>Whether change files hold a record. The records that the leader rewrites periodically would cause a file each time.</summary>
    public static bool IsBackedUpRecord(string recordName) => recordName is not (BackupRecordName or RevisionAgesRecordName);

    /// <summary>Extracts a record's name from the name of its blob.</summary>
    public static ReadOnlySpan<byte> ParseRecordName(ReadOnlySpan<byte> blobName) => blobName[1..];

    /// <summary>The name prefix of all alarms.</summary>
    public static ReadOnlyMemory<byte> AlarmPrefix { get; } = new byte[] { AlarmKind };

    /// <summary>The name of an alarm: its kind, and the big-endian ID of the member that it was raised for.</summary>
    public static byte[] ForAlarm(byte kind, long memberId) => [AlarmKind, .. NameWithNumber(kind, memberId)];

    /// <summary>Parses the name of an alarm.</summary>
    public static (byte Kind, long Member) ParseAlarm(ReadOnlySpan<byte> name) => (name[1], BinaryPrimitives.ReadInt64BigEndian(name[2..]));

    /// <summary>The name of the <see cref="BackupLoadProgress"/> of a restore.</summary>
    public static ReadOnlyMemory<byte> RestoreProgress { get; } = new byte[] { RestoreProgressKind };

    /// <summary>The name of the <see cref="ErasureRecord"/>, and the name prefix of the members' reports.</summary>
    public static ReadOnlyMemory<byte> Erasure { get; } = new byte[] { ErasureKind };

    /// <summary>The name of a member's <see cref="ErasureReport"/>: its ID, big-endian.</summary>
    public static byte[] ForErasureReport(long memberId) => NameWithNumber(ErasureKind, memberId);

    private static byte[] NameWithNumber(byte kind, long number) => WriteName(stackalloc byte[NumberedNameBytes], kind, number).ToArray();

    private static Span<byte> WriteName(Span<byte> name, byte kind, long number)
    {
        name[0] = kind;
        BinaryPrimitives.WriteInt64BigEndian(name[1..], number);
        return name;
    }
}
