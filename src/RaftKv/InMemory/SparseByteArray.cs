using System.Runtime.InteropServices;

namespace RaftKv;

/// <summary>A sparse byte array. Unwritten ranges read as zero, and only written chunks use memory.</summary>
internal sealed class SparseByteArray
{
    private const int ChunkBytes = 4096;

    private readonly List<byte[]?> _chunks = [];

    public void Read(long offset, Span<byte> destination)
    {
        while (!destination.IsEmpty)
        {
            int chunkOffset = (int)(offset % ChunkBytes);
            int count = Math.Min(destination.Length, ChunkBytes - chunkOffset);
            long chunkIndex = offset / ChunkBytes;
            if (chunkIndex < _chunks.Count && _chunks[(int)chunkIndex] is { } chunk)
                chunk.AsSpan(chunkOffset, count).CopyTo(destination);
            else
                destination[..count].Clear();
            destination = destination[count..];
            offset += count;
        }
    }

    public void Write(long offset, ReadOnlySpan<byte> source)
    {
        while (!source.IsEmpty)
        {
            int chunkOffset = (int)(offset % ChunkBytes);
            int count = Math.Min(source.Length, ChunkBytes - chunkOffset);
            int chunkIndex = checked((int)(offset / ChunkBytes));
            if (chunkIndex >= _chunks.Count)
                CollectionsMarshal.SetCount(_chunks, chunkIndex + 1);
            byte[] chunk = _chunks[chunkIndex] ??= new byte[ChunkBytes];
            source[..count].CopyTo(chunk.AsSpan(chunkOffset));
            source = source[count..];
            offset += count;
        }
    }

    /// <summary>Makes everything from an offset on read as zero.</summary>
    public void Truncate(long length)
    {
        long chunkIndex = length / ChunkBytes;
        if (chunkIndex >= _chunks.Count)
            return;
        int chunkOffset = (int)(length % ChunkBytes);
        _chunks[(int)chunkIndex]?.AsSpan(chunkOffset).Clear();
        int chunksToKeep = (int)chunkIndex + (chunkOffset > 0 ? 1 : 0);
        _chunks.RemoveRange(chunksToKeep, _chunks.Count - chunksToKeep);
    }

    public SparseByteArray Clone()
    {
        SparseByteArray copy = new();
        copy._chunks.EnsureCapacity(_chunks.Count);
        foreach (byte[]? chunk in _chunks)
            copy._chunks.Add(chunk is null ? null : [.. chunk]);
        return copy;
    }
}
