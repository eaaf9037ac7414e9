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
    private const byte OriginalVersion = 1;
    private const byte VersionWithLogFormat = 2;
    private const byte VersionWithGroupIdentity = 3;
    private const byte AutoLeaveFlag = 1;
    private const byte ChangedSinceBootstrapFlag = 2;
    private const int LogFormatFieldBytes = 2 * sizeof(ushort);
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
        byte version = configuration.Identity != 0 ? VersionWithGroupIdentity
            : configuration.Format == LogFormat.First ? OriginalVersion : VersionWithLogFormat;
        int headerBytes = 2 + (version == OriginalVersion ? 0 : LogFormatFieldBytes) + (version == VersionWithGroupIdentity ? sizeof(long) : 0);
        byte[] bytes =
            new byte[headerBytes + (MemberSetCount + 1) * sizeof(ushort) + memberCount * sizeof(long) + incarnationCount * IncarnationBytes
                + MeasureAddresses(configuration)];
        bool hasChangedSinceBootstrap = version == VersionWithGroupIdentity && configuration.HasChanged;
        bytes[0] = version;
        bytes[1] = (byte)((configuration.AutoLeave ? AutoLeaveFlag : 0) | (hasChangedSinceBootstrap ? ChangedSinceBootstrapFlag : 0));
        Span<byte> remainingBytes = bytes.AsSpan(2);
        if (version != OriginalVersion)
        {
            WriteUInt16(ref remainingBytes, configuration.Format.Library);
            WriteUInt16(ref remainingBytes, configuration.Format.Machine);
        }
        if (version == VersionWithGroupIdentity)
            WriteInt64(ref remainingBytes, configuration.Identity);
        WriteSet(ref remainingBytes, configuration.Voters);
        WriteSet(ref remainingBytes, configuration.VotersOutgoing);
        WriteSet(ref remainingBytes, configuration.Learners);
        WriteSet(ref remainingBytes, configuration.LearnersNext);
        WriteSet(ref remainingBytes, configuration.Joining);
        WriteSet(ref remainingBytes, configuration.Witnesses);
        WriteUInt16(ref remainingBytes, incarnationCount);
        foreach (MemberIncarnation incarnation in configuration.Incarnations)
        {
            WriteInt64(ref remainingBytes, incarnation.Node.Value);
            WriteInt64(ref remainingBytes, incarnation.Incarnation);
        }
        WriteAddresses(ref remainingBytes, configuration.Addresses);
        return bytes;
    }

    /// <summary>Decodes a configuration. Returns false unless the bytes are exactly one valid configuration.</summary>
    public static bool TryDecode(ReadOnlySpan<byte> bytes, out Configuration configuration)
    {
        configuration = Configuration.Empty;
        if (bytes.Length < 2 || bytes[0] is not (OriginalVersion or VersionWithLogFormat or VersionWithGroupIdentity))
            return false;
        (byte version, byte flags) = (bytes[0], bytes[1]);
        if (flags > (version == VersionWithGroupIdentity ? AutoLeaveFlag | ChangedSinceBootstrapFlag : AutoLeaveFlag))
            return false;
        bool autoLeave = (flags & AutoLeaveFlag) != 0;
        ReadOnlySpan<byte> remainingBytes = bytes[2..];
        LogFormat format = LogFormat.First;
        if (version != OriginalVersion && !TryReadFormat(ref remainingBytes, out format))
            return false;
        long groupIdentity = 0;
        if (version == VersionWithGroupIdentity && !TryReadIdentity(ref remainingBytes, format, out groupIdentity))
            return false;
        NodeId[][] memberSets = new NodeId[MemberSetCount][];
        for (int i = 0; i < MemberSetCount; i++)
        {
            if (!TryReadSet(ref remainingBytes, out memberSets[i]))
                return false;
        }
        if (!TryReadIncarnations(ref remainingBytes, out MemberIncarnation[] incarnations))
            return false;
        if (!TryReadAddresses(ref remainingBytes, out MemberAddress[] addresses) || !remainingBytes.IsEmpty)
            return false;
        try
        {
            configuration =
                new Configuration(memberSets[0], memberSets[1], memberSets[2], memberSets[3], autoLeave, memberSets[4], memberSets[5], incarnations,
                    addresses, format)
                {
                    Identity = groupIdentity,
                    HasChanged = (flags & ChangedSinceBootstrapFlag) != 0,
                };
            return true;
        }
        catch (ArgumentException)
        {
            return false;
        }
    }

    // Reads the format. An explicit first format is invalid, because that format is encoded by omitting it.
    private static bool TryReadFormat(ref ReadOnlySpan<byte> remainingBytes, out LogFormat format)
    {
        format = default;
        if (remainingBytes.Length < LogFormatFieldBytes)
            return false;
        format = new LogFormat(
            BinaryPrimitives.ReadUInt16LittleEndian(remainingBytes), BinaryPrimitives.ReadUInt16LittleEndian(remainingBytes[sizeof(ushort)..]));
        remainingBytes = remainingBytes[LogFormatFieldBytes..];
        return format.IsValid && format != LogFormat.First;
    }

    // Reads the identity, which is invalid in formats before <see cref="IdentityFormat"/>.
    private static bool TryReadIdentity(ref ReadOnlySpan<byte> remainingBytes, LogFormat format, out long groupIdentity)
    {
        groupIdentity = 0;
        if (remainingBytes.Length < sizeof(long) || format.Library < IdentityFormat)
            return false;
        groupIdentity = ReadInt64(ref remainingBytes);
        return groupIdentity != 0;
    }

    private static int MeasureAddresses(Configuration configuration)
    {
        int encodedSize = configuration.Addresses.IsEmpty ? 0 : sizeof(ushort);
        foreach (MemberAddress address in configuration.Addresses)
            encodedSize += sizeof(long) + 1 + address.Address.Length;
        return encodedSize;
    }

    private static void WriteAddresses(ref Span<byte> remainingBytes, ReadOnlySpan<MemberAddress> addresses)
    {
        if (addresses.IsEmpty)
            return;
        WriteUInt16(ref remainingBytes, addresses.Length);
        foreach (MemberAddress address in addresses)
        {
            WriteInt64(ref remainingBytes, address.Node.Value);
            remainingBytes[0] = checked((byte)address.Address.Length);
            Encoding.ASCII.GetBytes(address.Address, remainingBytes[1..]);
            remainingBytes = remainingBytes[(1 + address.Address.Length)..];
        }
    }

    private static bool TryReadAddresses(ref ReadOnlySpan<byte> remainingBytes, out MemberAddress[] addresses)
    {
        addresses = [];
        if (remainingBytes.IsEmpty)
            return true;
        if (!TryReadCount(ref remainingBytes, sizeof(long) + 1, out int count) || count == 0)
            return false;
        addresses = new MemberAddress[count];
        for (int i = 0; i < count; i++)
        {
            if (remainingBytes.Length < sizeof(long) + 1)
                return false;
            NodeId node = new(ReadInt64(ref remainingBytes));
            int length = remainingBytes[0];
            if (remainingBytes.Length <= length || !Ascii.IsValid(remainingBytes.Slice(1, length)) || (i > 0 && node <= addresses[i - 1].Node))
                return false;
            addresses[i] = new MemberAddress(node, Encoding.ASCII.GetString(remainingBytes.Slice(1, length)));
            remainingBytes = remainingBytes[(1 + length)..];
        }
        return true;
    }

    private static void WriteSet(ref Span<byte> remainingBytes, ReadOnlySpan<NodeId> set)
    {
        WriteUInt16(ref remainingBytes, set.Length);
        foreach (NodeId node in set)
            WriteInt64(ref remainingBytes, node.Value);
    }

    private static void WriteUInt16(ref Span<byte> remainingBytes, int value)
    {
        BinaryPrimitives.WriteUInt16LittleEndian(remainingBytes, checked((ushort)value));
        remainingBytes = remainingBytes[sizeof(ushort)..];
    }

    private static void WriteInt64(ref Span<byte> remainingBytes, long number)
    {
        BinaryPrimitives.WriteInt64LittleEndian(remainingBytes, number);
        remainingBytes = remainingBytes[sizeof(long)..];
    }

    private static bool TryReadSet(ref ReadOnlySpan<byte> remainingBytes, out NodeId[] set)
    {
        set = [];
        if (!TryReadCount(ref remainingBytes, sizeof(long), out int count))
            return false;
        set = new NodeId[count];
        for (int i = 0; i < count; i++)
        {
            set[i] = new NodeId(ReadInt64(ref remainingBytes));
            if (i > 0 && set[i] <= set[i - 1])
                return false;
        }
        return true;
    }

    private static bool TryReadIncarnations(ref ReadOnlySpan<byte> remainingBytes, out MemberIncarnation[] incarnations)
    {
        incarnations = [];
        if (!TryReadCount(ref remainingBytes, IncarnationBytes, out int count))
            return false;
        incarnations = new MemberIncarnation[count];
        for (int i = 0; i < count; i++)
        {
            incarnations[i] = new MemberIncarnation(new NodeId(ReadInt64(ref remainingBytes)), ReadInt64(ref remainingBytes));
            if (i > 0 && incarnations[i].Node <= incarnations[i - 1].Node)
                return false;
        }
        return true;
    }

    private static bool TryReadCount(ref ReadOnlySpan<byte> remainingBytes, int itemBytesMin, out int count)
    {
        count = 0;
        if (remainingBytes.Length < sizeof(ushort))
            return false;
        count = BinaryPrimitives.ReadUInt16LittleEndian(remainingBytes);
        remainingBytes = remainingBytes[sizeof(ushort)..];
        return remainingBytes.Length >= count * itemBytesMin;
    }

    private static long ReadInt64(ref ReadOnlySpan<byte> remainingBytes)
    {
        long number = BinaryPrimitives.ReadInt64LittleEndian(remainingBytes);
        remainingBytes = remainingBytes[sizeof(long)..];
        return number;
    }
}
