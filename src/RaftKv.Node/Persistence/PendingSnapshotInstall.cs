using System.Buffers.Binary;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Persistence;

/// <summary>
/// A snapshot installation that is recorded in the log before the state machine is touched. After a crash, the state machine's position shows whether
/// it took place, and startup then completes or abandons it.
/// </summary>
internal sealed record PendingSnapshotInstall(LogPosition Position, Configuration Configuration)
{
    private const int FixedFieldsBytes = 16;

    public byte[] Encode()
    {
        byte[] encodedConfiguration = ConfigurationCodec.Encode(Configuration);
        byte[] bytes = new byte[FixedFieldsBytes + encodedConfiguration.Length];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, Position.Term.Value);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(8), Position.Index.Value);
        encodedConfiguration.CopyTo(bytes, FixedFieldsBytes);
        return bytes;
    }

    /// <summary>Consumes a length-prefixed record from the start of the span. A length of 0 yields null.</summary>
    public static bool TryRead(ref ReadOnlySpan<byte> remainingBytes, out PendingSnapshotInstall? pendingInstall)
    {
        pendingInstall = null;
        if (remainingBytes.Length < sizeof(int))
            return false;
        int length = BinaryPrimitives.ReadInt32LittleEndian(remainingBytes);
        remainingBytes = remainingBytes[sizeof(int)..];
        if (length == 0)
            return true;
        if (length < FixedFieldsBytes || length > remainingBytes.Length
            || !ConfigurationCodec.TryDecode(remainingBytes[FixedFieldsBytes..length], out Configuration configuration))
        {
            return false;
        }
        LogPosition position = new(
            new Term(BinaryPrimitives.ReadInt64LittleEndian(remainingBytes)),
            new LogIndex(BinaryPrimitives.ReadInt64LittleEndian(remainingBytes[8..])));
        pendingInstall = new PendingSnapshotInstall(position, configuration);
        remainingBytes = remainingBytes[length..];
        return true;
    }
}
