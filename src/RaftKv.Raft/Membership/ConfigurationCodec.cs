using System.Buffers.Binary;
using System.Text;

namespace RaftKv.Raft.Membership;

/// <summary>
/// Encodes the payload of an <see cref="EntryKind.Configuration"/> entry. Each payload is a complete configuration, independent of earlier entries.
/// </summary>
/// <remarks>
/// Version 1 is the version byte, a flags byte (bit 0: auto leave), six sets, the incarnations, and the addresses if there are any. Numbers are
/// little endian.
/// <para>The sets are voters, outgoing voters, learners, learners next, joining and witnesses. Each is a 16-bit count and 64-bit IDs, in ascending
/// order so that the encoding is unique. The incarnations are a 16-bit count and pairs of 64-bit numbers. The addresses are a 16-bit count and, for
/// each, a 64-bit ID, a length byte and ASCII characters.</para>
/// <para>Version 2 is used if the log format is not the first format. The library and state machine format numbers follow the flags, 16 bits
/// each.</para>
/// <para>Version 3 is used if the group has an identity. The identity (64 bits, never 0) follows the format, and bit 1 of the flags means that the
/// membership has changed.</para>
/// </remarks>
public static class ConfigurationCodec
{
    private const byte Version = 1;
    private const byte VersionWithFormat = 2;
    private const byte VersionWithIdentity = 3;
    private const byte AutoLeaveFlag = 1;
    private const byte ChangedFlag = 2;
    private const int FormatBytes = 2 * sizeof(ushort);
    private const int MemberSetCount = 6;
    private const int IncarnationBytes = 2 * sizeof(long);

    /// <summary>
    /// The first library format in which a configuration can have an identity. Builds without this format cannot read such a configuration.
    /// </summary>
    public const int IdentityFormat = 3;

    /// <summary>Encodes a configuration.</summary>
    public static byte[] Encode(Configuration configuration)
    {
        ArgumentNullException.ThrowIfNull(configuration);
        int memberCount = configuration.Voters.Length + configuration.VotersOutgoing.Length + configuration.Learners.Length
            + configuration.LearnersNext.Length + configuration.Joining.Length + configuration.Witnesses.Length;
        int incarnationCount = configuration.Incarnations.Length;
        byte version = configuration.Identity != 0 ? VersionWithIdentity
            : configuration.Format == LogFormat.First ? Version : VersionWithFormat;
        int headerBytes = 2 + (version == Version ? 0 : FormatBytes) + (version == VersionWithIdentity ? sizeof(long) : 0);
        byte[] bytes =
            new byte[headerBytes + (MemberSetCount + 1) * sizeof(ushort) + memberCount * sizeof(long) + incarnationCount * IncarnationBytes
                + AddressBytes(configuration)];
        bool hasChanged = version == VersionWithIdentity && configuration.HasChanged;
        bytes[0] = version;
        bytes[1] = (byte)((configuration.AutoLeave ? AutoLeaveFlag : 0) | (hasChanged ? ChangedFlag : 0));
        Span<byte> rest = bytes.AsSpan(2);
        if (version != Version)
        {
            WriteCount(ref rest, configuration.Format.Library);
            WriteCount(ref rest, configuration.Format.Machine);
        }
        if (version == VersionWithIdentity)
            WriteNumber(ref rest, configuration.Identity);
        WriteSet(ref rest, configuration.Voters);
        WriteSet(ref rest, configuration.VotersOutgoing);
        WriteSet(ref rest, configuration.Learners);
        WriteSet(ref rest, configuration.LearnersNext);
        WriteSet(ref rest, configuration.Joining);
        WriteSet(ref rest, configuration.Witnesses);
        WriteCount(ref rest, incarnationCount);
        foreach (MemberIncarnation incarnation in configuration.Incarnations)
        {
            WriteNumber(ref rest, incarnation.Node.Value);
            WriteNumber(ref rest, incarnation.Incarnation);
        }
        WriteAddresses(ref rest, configuration.Addresses);
        return bytes;
    }

    /// <summary>Decodes a configuration. Returns false unless the bytes are exactly one valid configuration.</summary>
    public static bool TryDecode(ReadOnlySpan<byte> bytes, out Configuration configuration)
    {
        configuration = Configuration.Empty;
        if (bytes.Length < 2 || bytes[0] is not (Version or VersionWithFormat or VersionWithIdentity))
            return false;
        (byte version, byte flags) = (bytes[0], bytes[1]);
        if (flags > (version == VersionWithIdentity ? AutoLeaveFlag | ChangedFlag : AutoLeaveFlag))
            return false;
        bool autoLeave = (flags & AutoLeaveFlag) != 0;
        ReadOnlySpan<byte> rest = bytes[2..];
        LogFormat format = LogFormat.First;
        if (version != Version && !TryReadFormat(ref rest, out format))
            return false;
        long identity = 0;
        if (version == VersionWithIdentity && !TryReadIdentity(ref rest, format, out identity))
            return false;
        NodeId[][] sets = new NodeId[MemberSetCount][];
        for (int i = 0; i < MemberSetCount; i++)
        {
            if (!TryReadSet(ref rest, out sets[i]))
                return false;
        }
        if (!TryReadIncarnations(ref rest, out MemberIncarnation[] incarnations))
            return false;
        if (!TryReadAddresses(ref rest, out MemberAddress[] addresses) || !rest.IsEmpty)
            return false;
        try
        {
            configuration =
                new Configuration(sets[0], sets[1], sets[2], sets[3], autoLeave, sets[4], sets[5], incarnations, addresses, format)
                {
                    Identity = identity,
                    HasChanged = (flags & ChangedFlag) != 0,
                };
            return true;
        }
        catch (ArgumentException)
        {
            return false;
        }
    }

    // Reads the format. An explicit first format is invalid, because that format is encoded by omitting it.
    private static bool TryReadFormat(ref ReadOnlySpan<byte> rest, out LogFormat format)
    {
        format = default;
        if (rest.Length < FormatBytes)
            return false;
        format = new LogFormat(
            BinaryPrimitives.ReadUInt16LittleEndian(rest), BinaryPrimitives.ReadUInt16LittleEndian(rest[sizeof(ushort)..]));
        rest = rest[FormatBytes..];
        return format.IsValid && format != LogFormat.First;
    }

    // Reads the identity, which is invalid in formats before <see cref="IdentityFormat"/>.
    private static bool TryReadIdentity(ref ReadOnlySpan<byte> rest, LogFormat format, out long identity)
    {
        identity = 0;
        if (rest.Length < sizeof(long) || format.Library < IdentityFormat)
            return false;
        identity = ReadNumber(ref rest);
        return identity != 0;
    }

    private static int AddressBytes(Configuration configuration)
    {
        int bytes = configuration.Addresses.IsEmpty ? 0 : sizeof(ushort);
        foreach (MemberAddress address in configuration.Addresses)
            bytes += sizeof(long) + 1 + address.Address.Length;
        return bytes;
    }

    private static void WriteAddresses(ref Span<byte> rest, ReadOnlySpan<MemberAddress> addresses)
    {
        if (addresses.IsEmpty)
            return;
        WriteCount(ref rest, addresses.Length);
        foreach (MemberAddress address in addresses)
        {
            WriteNumber(ref rest, address.Node.Value);
            rest[0] = checked((byte)address.Address.Length);
            Encoding.ASCII.GetBytes(address.Address, rest[1..]);
            rest = rest[(1 + address.Address.Length)..];
        }
    }

    private static bool TryReadAddresses(ref ReadOnlySpan<byte> rest, out MemberAddress[] addresses)
    {
        addresses = [];
        if (rest.IsEmpty)
            return true;
        if (!TryReadCount(ref rest, sizeof(long) + 1, out int count) || count == 0)
            return false;
        addresses = new MemberAddress[count];
        for (int i = 0; i < count; i++)
        {
            if (rest.Length < sizeof(long) + 1)
                return false;
            NodeId node = new(ReadNumber(ref rest));
            int length = rest[0];
            if (rest.Length <= length || !Ascii.IsValid(rest.Slice(1, length)) || (i > 0 && node <= addresses[i - 1].Node))
                return false;
            addresses[i] = new MemberAddress(node, Encoding.ASCII.GetString(rest.Slice(1, length)));
            rest = rest[(1 + length)..];
        }
        return true;
    }

    private static void WriteSet(ref Span<byte> rest, ReadOnlySpan<NodeId> set)
    {
        WriteCount(ref rest, set.Length);
        foreach (NodeId node in set)
            WriteNumber(ref rest, node.Value);
    }

    private static void WriteCount(ref Span<byte> rest, int count)
    {
        BinaryPrimitives.WriteUInt16LittleEndian(rest, checked((ushort)count));
        rest = rest[sizeof(ushort)..];
    }

    private static void WriteNumber(ref Span<byte> rest, long number)
    {
        BinaryPrimitives.WriteInt64LittleEndian(rest, number);
        rest = rest[sizeof(long)..];
    }

    private static bool TryReadSet(ref ReadOnlySpan<byte> rest, out NodeId[] set)
    {
        set = [];
        if (!TryReadCount(ref rest, sizeof(long), out int count))
            return false;
        set = new NodeId[count];
        for (int i = 0; i < count; i++)
        {
            set[i] = new NodeId(ReadNumber(ref rest));
            if (i > 0 && set[i] <= set[i - 1])
                return false;
        }
        return true;
    }

    private static bool TryReadIncarnations(ref ReadOnlySpan<byte> rest, out MemberIncarnation[] incarnations)
    {
        incarnations = [];
        if (!TryReadCount(ref rest, IncarnationBytes, out int count))
            return false;
        incarnations = new MemberIncarnation[count];
        for (int i = 0; i < count; i++)
        {
            incarnations[i] = new MemberIncarnation(new NodeId(ReadNumber(ref rest)), ReadNumber(ref rest));
            if (i > 0 && incarnations[i].Node <= incarnations[i - 1].Node)
                return false;
        }
        return true;
    }

    private static bool TryReadCount(ref ReadOnlySpan<byte> rest, int itemBytes, out int count)
    {
        count = 0;
        if (rest.Length < sizeof(ushort))
            return false;
        count = BinaryPrimitives.ReadUInt16LittleEndian(rest);
        rest = rest[sizeof(ushort)..];
        return rest.Length >= count * itemBytes;
    }

    private static long ReadNumber(ref ReadOnlySpan<byte> rest)
    {
        long number = BinaryPrimitives.ReadInt64LittleEndian(rest);
        rest = rest[sizeof(long)..];
        return number;
    }
}
