using System.IO.Compression;
using System.Security.Cryptography;

namespace RaftKv.Objects;

/// <summary>A serialized state. It is kept in pieces, so that a large one needs no contiguous memory and is never copied to grow.</summary>
internal sealed class SerializedState(IReadOnlyList<ReadOnlyMemory<byte>> segments)
{
    // Below the threshold of the large object heap.
    private const int SegmentBytes = 64 * 1024;

    private byte[]? _hash;

    public int Length { get; } = segments.Sum(static segment => segment.Length);

    /// <summary>SHA-256 of the bytes.</summary>
    public ReadOnlyMemory<byte> Hash => _hash ??= SHA256.HashData(OpenRead());

    /// <summary>Collects what a function writes.</summary>
    public static SerializedState Write(Action<Stream> write)
    {
        List<ReadOnlyMemory<byte>> writtenSegments = [];
        using SegmentStream output = new([], writtenSegments);
        write(output);
        return new SerializedState(writtenSegments);
    }

    public Stream OpenRead() => new SegmentStream(segments, null);

    public ReadOnlyMemory<byte> ToMemory()
    {
        if (segments is [var singleSegment])
            return singleSegment;
        byte[] bytes = new byte[Length];
        using Stream input = OpenRead();
        input.ReadExactly(bytes);
        return bytes;
    }

    public SerializedState Compress() => Write(output =>
    {
        using DeflateStream compressor = new(output, CompressionLevel.Optimal, leaveOpen: true);
        OpenRead().CopyTo(compressor);
    });

    public SerializedState Decompress() => Write(output =>
    {
        using DeflateStream decompressor = new(OpenRead(), CompressionMode.Decompress);
        decompressor.CopyTo(output);
    });

    private sealed class SegmentStream(IReadOnlyList<ReadOnlyMemory<byte>> source, List<ReadOnlyMemory<byte>>? sink) : Stream
    {
        private ReadOnlyMemory<byte> _unreadBytes;
        private int _nextSegmentIndex;

        public override bool CanRead => sink is null;

        public override bool CanWrite => sink is not null;

        public override bool CanSeek => false;

        public override long Length => throw new NotSupportedException();

        public override long Position { get => throw new NotSupportedException(); set => throw new NotSupportedException(); }

        public override int Read(Span<byte> buffer)
        {
            while (_unreadBytes.IsEmpty && _nextSegmentIndex < source.Count)
                _unreadBytes = source[_nextSegmentIndex++];
            int count = Math.Min(buffer.Length, _unreadBytes.Length);
            _unreadBytes.Span[..count].CopyTo(buffer);
            _unreadBytes = _unreadBytes[count..];
            return count;
        }

        public override void Write(ReadOnlySpan<byte> buffer)
        {
            for (int start = 0; start < buffer.Length; start += SegmentBytes)
                sink!.Add(buffer.Slice(start, Math.Min(SegmentBytes, buffer.Length - start)).ToArray());
        }

        public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

        public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

        public override void Flush()
        {
        }

        public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

        public override void SetLength(long value) => throw new NotSupportedException();
    }
}
