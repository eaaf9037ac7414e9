using System.Buffers.Binary;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>The body of <see cref="FrameKind.SnapshotRequest"/>: the group, and the part of its snapshot that the requester already has.</summary>
/// <param name="Group">The group.</param>
/// <param name="MinimumPosition">The position that the snapshot must include.</param>
/// <param name="ReceivedPrefix">The part that remains from an earlier attempt. Its byte count is 0 if there is none.</param>
/// <param name="ReceivedPrefixChecksum">CRC-32C of that part.</param>
/// <remarks><code>group: 8, term: 8, index: 8, identity held: 8, bytes held: 8, checksum of them: 4</code></remarks>
internal readonly record struct SnapshotRequest(
    GroupId Group, LogPosition MinimumPosition, SnapshotHolding ReceivedPrefix, uint ReceivedPrefixChecksum)
{
    private const int BodyBytes = 44;

    public byte[] Encode()
    {
        byte[] body = new byte[BodyBytes];
        BinaryPrimitives.WriteInt64LittleEndian(body, Group.Value);
        BinaryPrimitives.WriteInt64LittleEndian(body.AsSpan(8), MinimumPosition.Term.Value);
        BinaryPrimitives.WriteInt64LittleEndian(body.AsSpan(16), MinimumPosition.Index.Value);
        BinaryPrimitives.WriteInt64LittleEndian(body.AsSpan(24), ReceivedPrefix.Id);
        BinaryPrimitives.WriteInt64LittleEndian(body.AsSpan(32), ReceivedPrefix.Bytes);
        BinaryPrimitives.WriteUInt32LittleEndian(body.AsSpan(40), ReceivedPrefixChecksum);
        return body;
    }

    /// <summary>Returns null if the body is malformed.</summary>
    public static SnapshotRequest? Decode(ReadOnlySpan<byte> body)
    {
        if (body.Length != BodyBytes)
            return null;
        long group = BinaryPrimitives.ReadInt64LittleEndian(body);
        long term = BinaryPrimitives.ReadInt64LittleEndian(body[8..]);
        long index = BinaryPrimitives.ReadInt64LittleEndian(body[16..]);
        long receivedBytes = BinaryPrimitives.ReadInt64LittleEndian(body[32..]);
        if (group < 0 || term < 0 || index < 0 || receivedBytes < 0)
            return null;
        return new SnapshotRequest(
            new GroupId(group),
            new LogPosition(new Term(term), new LogIndex(index)),
            new SnapshotHolding(BinaryPrimitives.ReadInt64LittleEndian(body[24..]), receivedBytes),
            BinaryPrimitives.ReadUInt32LittleEndian(body[40..]));
    }
}
