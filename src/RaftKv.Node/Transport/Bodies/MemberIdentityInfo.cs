using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Transport;

/// <summary>
/// Identifies a member's process and the clusters that its directory belongs to. It follows the formats in the hello and the welcome. Operators,
/// lookups and a <see cref="TcpTransport"/> without a node omit it.
/// </summary>
/// <param name="ProcessInstanceId">A random, nonzero number for each process. It distinguishes two processes that use the same member ID.</param>
/// <param name="Groups">The groups for which the directory has committed data, at most <see cref="GroupsPerHandshakeMax"/>.</param>
/// <remarks><code>run: 8 bytes, how many groups: 1 byte, for each group, identity and disk: 8 bytes each. Little-endian.</code></remarks>
internal sealed record MemberIdentityInfo(long ProcessInstanceId, IReadOnlyList<GroupIdentityInfo> Groups)
{
    /// <summary>The most groups that fit in a hello. That is enough, because one common group reveals a directory from another cluster.</summary>
    public const int GroupsPerHandshakeMax = 24;

    private const int FixedFieldsBytes = sizeof(long) + 1;
    private const int BytesPerGroup = 3 * sizeof(long);
    private const int TrailerBytes = 2 * sizeof(long);

    /// <summary>The digest of the sender's origins, in 8 bytes after the groups.</summary>
    public long OriginsDigest { get; init; }

    /// <summary>Numbers the statements of one process from 1, in 8 bytes after the digest.</summary>
    public long Sequence { get; init; }

    /// <summary>Whether the sender runs release 0.9 or earlier, whose statements end before the sequence.</summary>
    public bool IsFromUnsupportedRelease => Sequence == 0;

    /// <summary>Whether the handshake refuses the sender of a statement for its release.</summary>
    /// <remarks>An operator's tool works with any release. <see cref="DiscoveryProbeProtocol"/> refuses a probe after the handshake.</remarks>
    public static bool IsRefusedAtHandshake(MemberIdentityInfo? info, ConnectionPurpose purpose) =>
        info is { IsFromUnsupportedRelease: true } && purpose is not (ConnectionPurpose.Operator or ConnectionPurpose.Discovery);

    /// <summary>Whether the same process has made the other statement later. Two connections can deliver them in either order.</summary>
    public bool IsOlderThan(MemberIdentityInfo? other) => other?.ProcessInstanceId == ProcessInstanceId && Sequence < other.Sequence;

    /// <summary>Adds a frame with an updated statement.</summary>
    public static void AddFrame(OutgoingFrameBuffer frames, MemberIdentityInfo info)
    {
        frames.BeginFrame();
        int length = EncodedSize(info);
        Encode(frames.GetSpan(length), info);
        frames.Advance(length);
        frames.EndFrame(FrameKind.IdentityUpdate);
    }

    public static int EncodedSize(MemberIdentityInfo? info) =>
        info is null ? 0 : FixedFieldsBytes + info.Groups.Count * BytesPerGroup + TrailerBytes;

    public static void Encode(Span<byte> destination, MemberIdentityInfo info)
    {
        RaftWireWriter writer = new(destination);
        info.Write(ref writer);
    }

    public void Write(ref RaftWireWriter writer)
    {
        writer.WriteInt64(ProcessInstanceId);
        writer.WriteByte(checked((byte)Groups.Count));
        foreach (GroupIdentityInfo groupInfo in Groups)
        {
            writer.WriteInt64(groupInfo.Group.Value);
            writer.WriteInt64(groupInfo.Identity);
            writer.WriteInt64(groupInfo.Incarnation);
        }
        writer.WriteInt64(OriginsDigest);
        writer.WriteInt64(Sequence);
    }

    /// <summary>Reads a statement, or null if the source is empty. Returns false if it is truncated.</summary>
    public static bool TryDecode(ReadOnlySpan<byte> source, out MemberIdentityInfo? info)
    {
        RaftWireReader reader = new(source);
        info = Read(ref reader);
        return !reader.HasFailed;
    }

    /// <summary>Reads the statement that follows the formats. Returns null if there is none, or if the reader fails.</summary>
    public static MemberIdentityInfo? Read(ref RaftWireReader reader)
    {
        if (reader.IsAtEnd)
            return null;
        long processInstanceId = reader.ReadInt64();
        GroupIdentityInfo[] groups = new GroupIdentityInfo[reader.ReadByte()];
        for (int i = 0; i < groups.Length; i++)
            groups[i] = new GroupIdentityInfo(new GroupId(reader.ReadInt64()), Identity: reader.ReadInt64(), Incarnation: reader.ReadInt64());
        // The statement of an unsupported release ends earlier. It must be readable, so that the refusal can give that reason.
        return reader.HasFailed ? null : new MemberIdentityInfo(processInstanceId, groups)
        {
            OriginsDigest = reader.RemainingLength < sizeof(long) ? 0 : reader.ReadInt64(),
            Sequence = reader.RemainingLength < sizeof(long) ? 0 : reader.ReadInt64(),
        };
    }
}
