using RaftKv.Storage;

namespace RaftKv.Commands;

/// <summary>A pool of command writers and their buffers. Thread-safe.</summary>
internal sealed class FieldWriterPool
{
    // One for each write in flight, up to 4 MiB in total.
    private const int WritersMax = 1024;

    // For larger commands, the allocation is cheap compared with the write.
    private const int PooledBufferBytesMax = 4096;

    private readonly Lock _lock = new();
    private readonly Stack<FieldWriter> _writers = new();

    /// <summary>Rents a writer. Failing to return it only costs an allocation.</summary>
    public FieldWriter Rent()
    {
        using (Uninterruptible.Enter(_lock))
            return _writers.TryPop(out FieldWriter? writer) ? writer : new FieldWriter();
    }

    /// <summary>Returns a writer whose bytes are no longer in use.</summary>
    public void Return(FieldWriter writer)
    {
        if (writer.Length > PooledBufferBytesMax)
            return;
        writer.Reset();
        using (Uninterruptible.Enter(_lock))
        {
            if (_writers.Count < WritersMax)
                _writers.Push(writer);
        }
    }
}
