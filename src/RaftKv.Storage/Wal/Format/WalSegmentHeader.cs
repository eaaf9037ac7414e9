using System.Buffers.Binary;
using System.Globalization;
using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Wal;

/// <summary>A segment file's header, stored twice in its first page. See docs/format.md for the layout.</summary>
/// <param name="LogIdentity">A random number that all segments of a log share. It detects files from another log.</param>
/// <param name="Sequence">Position among the segments, from 1 without gaps; also the file's name.</param>
/// <param name="FileBytes">The file's length when it was prepared. A shorter file has been truncated.</param>
internal readonly record struct WalSegmentHeader(long LogIdentity, long Sequence, long FileBytes)
{
    /// <summary>The area before the first record.</summary>
    public const int HeaderAreaBytes = 4096;

    public const int FormatVersion = 1;
    public const int SecondCopyOffset = 2048;

    private const string FileExtension = ".wal";
    private const ulong Magic = 0x4C57564B54464152; // "RAFTKVWL"
    private const int HeaderCopyBytes = 64;
    private const int VersionOffset = 8;
    private const int IdentityOffset = 16;
    private const int SequenceOffset = 24;
    private const int FileBytesOffset = 32;
    private const int ChecksumOffset = 60;

    /// <summary>
    /// Salts the records' checksums. Two segments of a log have different seeds if their sequence numbers are less than 2^32 apart.
    /// </summary>
    public uint ChecksumSeed => (uint)LogIdentity ^ (uint)(LogIdentity >> 32) ^ unchecked((uint)Sequence * 0x9E3779B1);

    public static string FileName(long sequence) => sequence.ToString("D19", CultureInfo.InvariantCulture) + FileExtension;

    public static bool TryParseFileName(string name, out long sequence)
    {
        sequence = 0;
        return name.EndsWith(FileExtension, StringComparison.Ordinal)
            && long.TryParse(name.AsSpan(0, name.Length - FileExtension.Length), NumberStyles.None, CultureInfo.InvariantCulture, out sequence)
            && sequence > 0 && FileName(sequence) == name;
    }

    /// <summary>Writes both copies.</summary>
    /// <param name="headerArea">The first <see cref="HeaderAreaBytes"/> of the file.</param>
    public void Encode(Span<byte> headerArea)
    {
        headerArea.Clear();
        BinaryPrimitives.WriteUInt64LittleEndian(headerArea, Magic);
        BinaryPrimitives.WriteInt32LittleEndian(headerArea[VersionOffset..], FormatVersion);
        BinaryPrimitives.WriteInt64LittleEndian(headerArea[IdentityOffset..], LogIdentity);
        BinaryPrimitives.WriteInt64LittleEndian(headerArea[SequenceOffset..], Sequence);
        BinaryPrimitives.WriteInt64LittleEndian(headerArea[FileBytesOffset..], FileBytes);
        BinaryPrimitives.WriteUInt32LittleEndian(headerArea[ChecksumOffset..], Crc32C.Compute(headerArea[..ChecksumOffset]));
        headerArea[..HeaderCopyBytes].CopyTo(headerArea[SecondCopyOffset..]);
    }

    /// <summary>Reads one copy from untrusted bytes.</summary>
    /// <returns>Whether the bytes are a header, whatever its version; the fields are set only for a version this code knows.</returns>
    public static bool TryDecode(ReadOnlySpan<byte> headerCopy, out WalSegmentHeader header, out int version)
    {
        header = default;
        version = 0;
        if (BinaryPrimitives.ReadUInt64LittleEndian(headerCopy) != Magic)
            return false;
        if (BinaryPrimitives.ReadUInt32LittleEndian(headerCopy[ChecksumOffset..]) != Crc32C.Compute(headerCopy[..ChecksumOffset]))
            return false;
        version = BinaryPrimitives.ReadInt32LittleEndian(headerCopy[VersionOffset..]);
        if (version != FormatVersion)
            return true;
        header = new WalSegmentHeader(
            BinaryPrimitives.ReadInt64LittleEndian(headerCopy[IdentityOffset..]),
            BinaryPrimitives.ReadInt64LittleEndian(headerCopy[SequenceOffset..]),
            BinaryPrimitives.ReadInt64LittleEndian(headerCopy[FileBytesOffset..]));
        return true;
    }
}
