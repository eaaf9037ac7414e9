using System.Buffers.Binary;
using RaftKv.Raft;

namespace RaftKv.Node.Backups;

/// <summary>The start of a state machine's backup. The snapshot follows it, and the file ends with the SHA-256 of all earlier bytes.</summary>
/// <param name="Position">The last command that the snapshot includes.</param>
/// <param name="MachineFormat">The state machine format that was active.</param>
internal readonly record struct MachineBackupHeader(LogPosition Position, int MachineFormat)
{
    public const int SizeBytes = ChecksumOffset + sizeof(uint);

    private const int ChecksumOffset = 32;
    private const int FileVersion = 1;

    private static ReadOnlySpan<byte> Magic => "RKVMBACK"u8;

    /// <param name="bytes">The start of the file. It is shorter than a header only if the file is.</param>
    /// <exception cref="RaftKvException">The bytes are not a header that this build can read.</exception>
    public static MachineBackupHeader Decode(ReadOnlySpan<byte> bytes)
    {
        if (!bytes.StartsWith(Magic))
            throw MachineBackupErrors.NotABackup();
        if (bytes.Length < SizeBytes || BinaryPrimitives.ReadUInt32LittleEndian(bytes[ChecksumOffset..]) != ChecksumOf(bytes))
            throw MachineBackupErrors.Damaged("its header does not match its checksum");
        int version = BinaryPrimitives.ReadInt32LittleEndian(bytes[8..]);
        if (version != FileVersion)
            throw MachineBackupErrors.UnknownVersion(version, FileVersion);
        long term = BinaryPrimitives.ReadInt64LittleEndian(bytes[16..]);
        long index = BinaryPrimitives.ReadInt64LittleEndian(bytes[24..]);
        if (term < 0 || index < 0)
            throw MachineBackupErrors.Damaged("its log position is negative");
        return new MachineBackupHeader(new LogPosition(new Term(term), new LogIndex(index)), BinaryPrimitives.ReadInt32LittleEndian(bytes[12..]));
    }

    public byte[] Encode()
    {
        Span<byte> bytes = stackalloc byte[SizeBytes];
        Magic.CopyTo(bytes);
        BinaryPrimitives.WriteInt32LittleEndian(bytes[8..], FileVersion);
        BinaryPrimitives.WriteInt32LittleEndian(bytes[12..], MachineFormat);
        BinaryPrimitives.WriteInt64LittleEndian(bytes[16..], Position.Term.Value);
        BinaryPrimitives.WriteInt64LittleEndian(bytes[24..], Position.Index.Value);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes[ChecksumOffset..], ChecksumOf(bytes));
        return bytes.ToArray();
    }

    private static uint ChecksumOf(ReadOnlySpan<byte> header) => Crc32C.Compute(0, header[..ChecksumOffset]);
}
