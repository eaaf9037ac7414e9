using System.Buffers.Binary;
using System.Text;

namespace RaftKv.Backups;

/// <summary>
/// Splits a backup file into checksummed frames. Each checksum is seeded with the previous one, and the first with the file name. This detects files
/// that were truncated, modified, spliced or renamed.
/// </summary>
internal static class BackupFrameCodec
{
    /// <summary>The maximum payload size of a frame.</summary>
    public const int PayloadBytesMax = 256 * 1024;

    private const int HeaderBytes = 8;
    private const int VersionOffset = 4;

    private static ReadOnlySpan<byte> FileHeader => "RKBK\u0001\0\0\0"u8;

    /// <summary>Frames the content, and returns the file in chunks. Each chunk is valid until the next is requested.</summary>
    public static IEnumerable<ReadOnlyMemory<byte>> EncodeFrames(string name, IEnumerable<ReadOnlyMemory<byte>> content)
    {
        yield return FileHeader.ToArray();
        uint checksum = ChecksumSeed(name);
        byte[] header = new byte[HeaderBytes];
        foreach (ReadOnlyMemory<byte> piece in content)
        {
            for (int position = 0; position < piece.Length; position += PayloadBytesMax)
            {
                ReadOnlyMemory<byte> payload = piece.Slice(position, Math.Min(PayloadBytesMax, piece.Length - position));
                yield return CreateFrameHeader(payload.Span);
                yield return payload;
            }
        }
        yield return CreateFrameHeader([]);

        byte[] CreateFrameHeader(ReadOnlySpan<byte> payload)
        {
            BinaryPrimitives.WriteInt32LittleEndian(header, payload.Length);
            checksum = ChainChecksum(checksum, header, payload);
            BinaryPrimitives.WriteUInt32LittleEndian(header.AsSpan(4), checksum);
            return header;
        }
    }

    /// <summary>Returns a file's content in verified chunks. Each chunk is valid until the next is requested.</summary>
    /// <exception cref="InvalidDataException">The file is truncated or damaged. The message includes the offset.</exception>
    public static IEnumerable<ReadOnlyMemory<byte>> ReadVerifiedPayloads(string name, Stream file)
    {
        byte[] header = new byte[HeaderBytes];
        byte[] payload = [];
        long offset = 0;
        ReadExactly(header);
        if (!header.AsSpan().SequenceEqual(FileHeader))
        {
            throw new InvalidDataException(header.AsSpan().StartsWith(FileHeader[..VersionOffset])
                ? $"its format {BinaryPrimitives.ReadUInt32LittleEndian(header.AsSpan(VersionOffset))} is not known to this build"
                : "it does not have the header of a backup");
        }
        for (uint checksum = ChecksumSeed(name); ;)
        {
            long frameOffset = offset;
            ReadExactly(header);
            int length = BinaryPrimitives.ReadInt32LittleEndian(header);
            if (length is < 0 or > PayloadBytesMax)
                throw new InvalidDataException($"it is damaged at byte {frameOffset}");
            if (payload.Length < length)
                payload = new byte[length];
            ReadExactly(payload.AsSpan(0, length));
            checksum = ChainChecksum(checksum, header, payload.AsSpan(0, length));
            if (checksum != BinaryPrimitives.ReadUInt32LittleEndian(header.AsSpan(4)))
                throw new InvalidDataException($"it is damaged in the frame at byte {frameOffset}");
            if (length == 0)
                yield break;
            yield return payload.AsMemory(0, length);
        }

        void ReadExactly(Span<byte> bytes)
        {
            int bytesRead = file.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false);
            offset += bytesRead;
            if (bytesRead < bytes.Length)
                throw new InvalidDataException($"it is cut off after {offset} bytes");
        }
    }

    /// <summary>
    /// Checks whether the file appears to end with the empty final frame. Eight zero bytes do not qualify, because a truncated file may end in zeros.
    /// </summary>
    public static bool HasFinalFrame(Stream file)
    {
        if (file.Length < FileHeader.Length + HeaderBytes)
            return false;
        Span<byte> lastFrameHeader = stackalloc byte[HeaderBytes];
        file.Seek(-HeaderBytes, SeekOrigin.End);
        file.ReadExactly(lastFrameHeader);
        return BinaryPrimitives.ReadInt32LittleEndian(lastFrameHeader) == 0 && lastFrameHeader.ContainsAnyExcept((byte)0);
    }

    private static uint ChecksumSeed(string name) => Crc32C.Compute(Encoding.ASCII.GetBytes(name));

    private static uint ChainChecksum(uint previousChecksum, ReadOnlySpan<byte> header, ReadOnlySpan<byte> payload) =>
        Crc32C.Compute(Crc32C.Compute(previousChecksum, header[..4]), payload);
}
