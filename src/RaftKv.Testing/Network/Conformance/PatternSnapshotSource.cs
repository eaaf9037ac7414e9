using System.Buffers.Binary;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Testing.Network;

/// <summary>Provides snapshots whose bytes are computed from their ID and offset, so they use no memory.</summary>
/// <param name="id">The snapshot's ID.</param>
/// <param name="position">The log position that the snapshot includes. A request for a later position is refused.</param>
/// <param name="length">The snapshot's length in bytes, which may be 0.</param>
internal sealed class PatternSnapshotSource(long id, LogPosition position, long length) : ISnapshotSource
{
    private const int BlockBytes = 64 * 1024;

    private static readonly byte[] PatternBlock = CreatePatternBlock();

    private int _totalOpenedCount;
    private int _openReaderCount;

    /// <summary>How many snapshots were opened in total.</summary>
    public int Opened => Volatile.Read(ref _totalOpenedCount);

    /// <summary>How many snapshots are open.</summary>
    public int Open => Volatile.Read(ref _openReaderCount);

    /// <summary>Whether the length is announced in advance.</summary>
    /// <value>Default true.</value>
    public bool SaysLength { get; init; } = true;

    /// <summary>Called before each read with its offset; an exception from it fails the read.</summary>
    public Action<long>? Reading { get; set; }

    internal Configuration Configuration { get; init; } = new([new NodeId(1), new NodeId(2)]);

    /// <summary>Computes the bytes of a snapshot.</summary>
    /// <param name="id">The snapshot's ID.</param>
    /// <param name="offset">The offset of the first byte.</param>
    /// <param name="destination">The buffer to fill completely.</param>
    public static void Fill(long id, long offset, Span<byte> destination)
    {
        Span<byte> blockMarkerBytes = stackalloc byte[sizeof(long)];
        while (destination.Length > 0)
        {
            int blockOffset = (int)(offset % BlockBytes);
            int count = Math.Min(destination.Length, BlockBytes - blockOffset);
            PatternBlock.AsSpan(blockOffset, count).CopyTo(destination);
            // Each block begins with its own number, so that no two are equal.
            BinaryPrimitives.WriteInt64LittleEndian(blockMarkerBytes, offset / BlockBytes * 31 + id);
            for (int i = blockOffset; i < blockMarkerBytes.Length && i - blockOffset < count; i++)
                destination[i - blockOffset] = blockMarkerBytes[i];
            destination = destination[count..];
            offset += count;
        }
    }

    ISnapshotReader? ISnapshotSource.Open(GroupId group, LogPosition atLeast)
    {
        if (atLeast.Index > position.Index)
            return null;
        Interlocked.Increment(ref _totalOpenedCount);
        Interlocked.Increment(ref _openReaderCount);
        return new PatternSnapshotReader(this);
    }

    private static byte[] CreatePatternBlock()
    {
        byte[] block = new byte[BlockBytes];
        new SplittableRandom(1).NextBytes(block);
        return block;
    }

    private sealed class PatternSnapshotReader(PatternSnapshotSource source) : ISnapshotReader
    {
        private int _disposed;

        public SnapshotDescription Description { get; } = new()
        {
            Id = source.Id,
            Position = source.Position,
            Configuration = source.Configuration,
            Length = source.SaysLength ? source.Length : null,
        };

        public int Read(long offset, Span<byte> destination)
        {
            ObjectDisposedException.ThrowIf(_disposed != 0, this);
            source.Reading?.Invoke(offset);
            int count = (int)Math.Min(destination.Length, source.Length - offset);
            Fill(source.Id, offset, destination[..count]);
            return count;
        }

        public void Dispose()
        {
            if (Interlocked.Exchange(ref _disposed, 1) == 0)
                Interlocked.Decrement(ref source._openReaderCount);
        }
    }

    private long Id => id;

    private LogPosition Position => position;

    private long Length => length;
}
