using System.Buffers;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>Compresses the content of change files, and reads it in both its compressed and its plain form.</summary>
internal static class ChangeFileCompressor
{
    // Plain content begins with the length of an entry, and no entry is as long as this number.
    private static readonly byte[] Magic = "RKBZ"u8.ToArray();

    /// <summary>Returns the compressed content in pieces. Each piece is valid until the next is requested.</summary>
    public static IEnumerable<ReadOnlyMemory<byte>> Compress(IEnumerable<ReadOnlyMemory<byte>> content)
    {
        yield return Magic;
        (CompressedBlockWriter blockWriter, ArrayBufferWriter<byte> buffer, long offset) = (new(), new(), 0);
        foreach (ReadOnlyMemory<byte> piece in content)
        {
            buffer.Write(piece.Span);
            if (buffer.WrittenCount < CompressedBlockWriter.TargetUncompressedBytes)
                continue;
            ReadOnlyMemory<byte> block = blockWriter.EncodeBlock(buffer.WrittenSpan, offset);
            offset += block.Length;
            buffer.ResetWrittenCount();
            yield return block;
        }
        if (buffer.WrittenCount > 0)
            yield return blockWriter.EncodeBlock(buffer.WrittenSpan, offset);
    }

    /// <summary>Returns the plain content in pieces. Each piece is valid until the next is requested.</summary>
    /// <param name="content">The file's frames. In a compressed file, the first frame is the magic number alone.</param>
    /// <exception cref="InvalidDataException">A block is truncated or damaged.</exception>
    public static IEnumerable<ReadOnlyMemory<byte>> Decompress(IEnumerable<ReadOnlyMemory<byte>> content)
    {
        CompressedBlockReader? blockReader = null;
        foreach ((int pieceIndex, ReadOnlyMemory<byte> piece) in content.Index())
        {
            if (pieceIndex == 0 && piece.Span.SequenceEqual(Magic))
            {
                blockReader = new CompressedBlockReader(0);
            }
            else if (blockReader is null)
            {
                yield return piece;
            }
            else
            {
                for (ReadOnlyMemory<byte> remainingInput = piece; TryReadBlock(
                    blockReader, ref remainingInput, out ReadOnlyMemory<byte> decompressedBlock);)
                    yield return decompressedBlock;
            }
        }
        if (blockReader is { HasPartialBlock: true })
            throw new InvalidDataException("its last block is incomplete");
    }

    private static bool TryReadBlock(
        CompressedBlockReader blockReader, ref ReadOnlyMemory<byte> remainingInput, out ReadOnlyMemory<byte> decompressedBlock)
    {
        ReadOnlySpan<byte> bytes = remainingInput.Span;
        bool hasReadBlock = blockReader.TryReadBlock(ref bytes, out decompressedBlock);
        remainingInput = remainingInput[^bytes.Length..];
        return hasReadBlock;
    }
}
