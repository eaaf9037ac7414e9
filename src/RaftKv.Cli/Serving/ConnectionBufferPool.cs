using System.Buffers;
using System.Collections.Concurrent;
using System.Runtime.InteropServices;
using Microsoft.AspNetCore.Connections;

namespace RaftKv.Cli;

/// <summary>The buffers of all connections. Thread-safe.</summary>
/// <remarks>
/// Kestrel's own blocks are 4 KiB. It reads from a socket one block at a time, and passes each block through three pipes. For large messages, that
/// per-block overhead exceeds the cost of the bytes.
/// </remarks>
/// <param name="pooledBytesMax">The maximum size of the free list. Blocks returned beyond it are left to the garbage collector.</param>
internal sealed class ConnectionBufferPool(long pooledBytesMax) : MemoryPool<byte>, IMemoryPoolFactory<byte>
{
    private const int BlockBytes = 16 * 1024;

    private readonly ConcurrentQueue<Block> _freeBlocks = new();
    private long _pooledBytes;

    public override int MaxBufferSize => BlockBytes;

    public MemoryPool<byte> Create(MemoryPoolOptions? options = null) => this;

    public override IMemoryOwner<byte> Rent(int minBufferSize = -1)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(minBufferSize, BlockBytes);
        if (!_freeBlocks.TryDequeue(out Block? block))
            return new Block(this);
        Interlocked.Add(ref _pooledBytes, -BlockBytes);
        return block;
    }

    // Does nothing: each listener disposes of the pool while others may still use it, and the blocks are managed memory.
    protected override void Dispose(bool disposing)
    {
    }

    private void Return(Block block)
    {
        if (Interlocked.Add(ref _pooledBytes, BlockBytes) <= pooledBytesMax)
            _freeBlocks.Enqueue(block);
        else
            Interlocked.Add(ref _pooledBytes, -BlockBytes);
    }

    private sealed class Block(ConnectionBufferPool pool) : IMemoryOwner<byte>
    {
        public Memory<byte> Memory { get; } =
            MemoryMarshal.CreateFromPinnedArray(GC.AllocateUninitializedArray<byte>(BlockBytes, pinned: true), 0, BlockBytes);

        public void Dispose() => pool.Return(this);
    }
}
