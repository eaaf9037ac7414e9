using System.Buffers.Binary;
using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>The start of a checkpoint file. The saved state follows it, and the file ends with the CRC-32C of all earlier bytes.</summary>
/// <param name="Position">The last command that the state includes.</param>
/// <param name="MachineFormat">The state machine format at that command.</param>
/// <param name="FileVersion">The version of the file's layout.</param>
internal readonly record struct CheckpointHeader(LogPosition Position, int MachineFormat, int FileVersion = CheckpointHeader.CurrentFileVersion)
{
    public const int SizeBytes = 32;
    public const int ChecksumBytes = sizeof(uint);
    public const int CurrentFileVersion = 1;

    public static ReadOnlySpan<byte> Magic => "RKVSTATE"u8;

    /// <summary>Returns null if the bytes are not a header.</summary>
    public static CheckpointHeader? Decode(ReadOnlySpan<byte> bytes)
    {
        (long term, long index) = (BinaryPrimitives.ReadInt64LittleEndian(bytes[16..]), BinaryPrimitives.ReadInt64LittleEndian(bytes[24..]));
        if (!bytes.StartsWith(Magic) || term < 0 || index < 0)
            return null;
        return new CheckpointHeader(
            new LogPosition(new Term(term), new LogIndex(index)),
            BinaryPrimitives.ReadInt32LittleEndian(bytes[12..]),
            BinaryPrimitives.ReadInt32LittleEndian(bytes[8..]));
    }

    public void EncodeInto(Span<byte> bytes)
    {
        Magic.CopyTo(bytes);
        BinaryPrimitives.WriteInt32LittleEndian(bytes[8..], FileVersion);
        BinaryPrimitives.WriteInt32LittleEndian(bytes[12..], MachineFormat);
        BinaryPrimitives.WriteInt64LittleEndian(bytes[16..], Position.Term.Value);
        BinaryPrimitives.WriteInt64LittleEndian(bytes[24..], Position.Index.Value);
    }
}
