using System.Buffers.Binary;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Transport;

/// <summary>The body of <see cref="FrameKind.SnapshotHeader"/>: the snapshot's metadata and the starting offset.</summary>
/// <param name="Description">The snapshot's metadata.</param>
/// <param name="StartOffset">The offset of the first chunk.</param>
/// <remarks><code>identity: 8, term: 8, index: 8, length or -1: 8, offset: 8, the configuration to the end</code></remarks>
internal sealed record SnapshotTransferHeader(SnapshotDescription Description, long StartOffset)
{
    /// <summary>The longest body accepted, which fits a configuration of many thousands of members.</summary>
    public const int BodyBytesMax = 1024 * 1024;

    private const int FixedFieldsBytes = 40;

    public byte[] Encode()
    {
        byte[] encodedConfiguration = ConfigurationCodec.Encode(Description.Configuration);
        byte[] body = new byte[FixedFieldsBytes + encodedConfiguration.Length];
        BinaryPrimitives.WriteInt64LittleEndian(body, Description.Id);
        BinaryPrimitives.WriteInt64LittleEndian(body.AsSpan(8), Description.Position.Term.Value);
        BinaryPrimitives.WriteInt64LittleEndian(body.AsSpan(16), Description.Position.Index.Value);
        BinaryPrimitives.WriteInt64LittleEndian(body.AsSpan(24), Description.Length ?? -1);
        BinaryPrimitives.WriteInt64LittleEndian(body.AsSpan(32), StartOffset);
        encodedConfiguration.CopyTo(body.AsSpan(FixedFieldsBytes));
        return body;
    }

    /// <summary>Returns null if the body is malformed.</summary>
    public static SnapshotTransferHeader? Decode(ReadOnlySpan<byte> body)
    {
        if (body.Length < FixedFieldsBytes || !ConfigurationCodec.TryDecode(body[FixedFieldsBytes..], out Configuration configuration))
            return null;
        long term = BinaryPrimitives.ReadInt64LittleEndian(body[8..]);
        long index = BinaryPrimitives.ReadInt64LittleEndian(body[16..]);
        long length = BinaryPrimitives.ReadInt64LittleEndian(body[24..]);
        long offset = BinaryPrimitives.ReadInt64LittleEndian(body[32..]);
        if (term < 0 || index < 0 || length < -1 || offset < 0 || (length >= 0 && offset > length))
            return null;
        SnapshotDescription description = new()
        {
            Id = BinaryPrimitives.ReadInt64LittleEndian(body),
            Position = new LogPosition(new Term(term), new LogIndex(index)),
            Configuration = configuration,
            Length = length < 0 ? null : length,
        };
        return new SnapshotTransferHeader(description, offset);
    }
}
