using System.Buffers;
using System.Collections.Concurrent;
using System.Runtime.InteropServices;
using Microsoft.AspNetCore.Connections;

namespace RaftKv.Cli;

/// <summary>The buffers of all connections. Thread-safe.</summary>
/// <remarks>
/// Kestrel's own have 4 KiB. It reads from a socket into one at a time and passes each through three pipes, so that large requests and answers
/// cost by their blocks more than by their bytes.
/// </remarks>
/// <param name="keptBytesMax">How much is kept for later; what is given back beyond it is garbage.</param>
internal sealed class BlockPool(long keptBytesMax) : MemoryPool<byte>, IMemoryPoolFactory<byte>
{
    private const int BlockBytes = 16 * 1024;

    private readonly ConcurrentQueue<Block> _free = new();
    private long _keptBytes;

    public override int MaxBufferSize => BlockBytes;

    public MemoryPool<byte> Create(MemoryPoolOptions? options = null) => this;

    public override IMemoryOwner<byte> Rent(int minBufferSize = -1)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(minBufferSize, BlockBytes);
        if (!_free.TryDequeue(out Block? block))
            return new Block(this);
        Interlocked.Add(ref _keptBytes, -BlockBytes);
        return block;
    }

    // Each listener disposes of it, while others may go on. The blocks need no more than the garbage collector.
    protected override void Dispose(bool disposing)
    {
    }

    private void Return(Block block)
    {
        if (Interlocked.Add(ref _keptBytes, BlockBytes) <= keptBytesMax)
            _free.Enqueue(block);
        else
            Interlocked.Add(ref _keptBytes, -BlockBytes);
    }

    private sealed class Block(BlockPool pool) : IMemoryOwner<byte>
    {
        public Memory<byte> Memory { get; } =
            MemoryMarshal.CreateFromPinnedArray(GC.AllocateUninitializedArray<byte>(BlockBytes, pinned: true), 0, BlockBytes);

        public void Dispose() => pool.Return(this);
    }
}
