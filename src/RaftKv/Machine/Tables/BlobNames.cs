using System.Buffers.Binary;
using RaftKv.Commands;
using RaftKv.Housekeeping;

namespace RaftKv.Machine;

/// <summary>How the machine names what it keeps beside the keys: a byte for the kind, then what tells one from the other.</summary>
internal static class BlobNames
{
    private const byte LeaseKind = 1;
    private const byte RecordKind = 2;
    private const byte SessionKind = 3;
    private const byte AlarmKind = 4;
    private const byte LoadKind = 5;
    private const byte ClockKind = 6;

    /// <summary>The longest name that the store takes.</summary>
    public const int BytesMax = 128;

    /// <summary>What the names of all leases begin with.</summary>
    public static ReadOnlyMemory<byte> Leases { get; } = new byte[] { LeaseKind };

    /// <summary>What the names of the leases in <see cref="ExpiryLeaseIds"/> begin with.</summary>
    public static ReadOnlyMemory<byte> ExpiryLeases { get; } = Lease(ExpiryLeaseIds.First).AsMemory(0, 1 + ExpiryLeaseIds.PrefixBytes);

    /// <summary>The name of the <see cref="ClockRecord"/>.</summary>
    public static ReadOnlyMemory<byte> Clock { get; } = new byte[] { ClockKind };

    /// <summary>The name of a lease: its id, big endian.</summary>
    public static byte[] Lease(long id) => Numbered(LeaseKind, id);

    /// <summary>The lease of such a name.</summary>
    public static long LeaseOf(ReadOnlySpan<byte> name) => BinaryPrimitives.ReadInt64BigEndian(name[1..]);

    /// <summary>What the names of all parts of sessions begin with.</summary>
    public static ReadOnlyMemory<byte> Sessions { get; } = new byte[] { SessionKind };

    /// <summary>The name of a part of a session: its id, big endian, and the number of the part, 4 bytes.</summary>
    public static byte[] Session(long id, int part)
    {
        byte[] name = new byte[13];
        Numbered(SessionKind, id).CopyTo(name, 0);
        BinaryPrimitives.WriteInt32BigEndian(name.AsSpan(9), part);
        return name;
    }

    /// <summary>The session and the part of such a name.</summary>
    public static (long Id, int Part) SessionOf(ReadOnlySpan<byte> name) =>
        (BinaryPrimitives.ReadInt64BigEndian(name[1..]), BinaryPrimitives.ReadInt32BigEndian(name[9..]));

    /// <summary>The name of a record's blob.</summary>
    public static byte[] Record(ReadOnlySpan<byte> name) => [RecordKind, .. name];

    /// <summary>The record of such a name.</summary>
    public static ReadOnlySpan<byte> RecordOf(ReadOnlySpan<byte> name) => name[1..];

    /// <summary>What the names of all alarms begin with.</summary>
    public static ReadOnlyMemory<byte> Alarms { get; } = new byte[] { AlarmKind };

    /// <summary>The name of an alarm: its kind, and the member it was raised for, big endian.</summary>
    public static byte[] Alarm(byte kind, long member) => [AlarmKind, .. Numbered(kind, member)];

    /// <summary>The kind and the member of such a name.</summary>
    public static (byte Kind, long Member) AlarmOf(ReadOnlySpan<byte> name) => (name[1], BinaryPrimitives.ReadInt64BigEndian(name[2..]));

    /// <summary>The name under which a restore notes how far it is.</summary>
    public static ReadOnlyMemory<byte> Load { get; } = new byte[] { LoadKind };

    private static byte[] Numbered(byte kind, long number)
    {
        byte[] name = new byte[9];
        name[0] = kind;
        BinaryPrimitives.WriteInt64BigEndian(name.AsSpan(1), number);
        return name;
    }
}
