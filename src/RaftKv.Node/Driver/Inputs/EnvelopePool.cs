using RaftKv.Storage;

namespace RaftKv.Node.Driver.Inputs;

/// <summary>
/// Pools the buffers of this node's commands, for state machines that do not retain commands (<see cref="IStateMachine.KeepsCommands"/>). A buffer is
/// reused after the log has finished with it. Thread-safe.
/// </summary>
/// <remarks>
/// A buffer is returned only if this member appended the command as leader and has led ever since. Any other buffer is left to the garbage collector,
/// which costs memory but cannot corrupt a command. Rented buffers are not tracked, so a buffer that is never returned only costs an allocation.
/// </remarks>
internal sealed class EnvelopePool
{
    // Buffer sizes are rounded up to multiples of this step. Long commands are not pooled, because copying them costs more than allocating.
    private const int SizeClassStepBytes = 64;
    private const int BufferBytesMax = 4096;

    private readonly Lock _lock = new();
    private readonly Stack<byte[]>?[] _freeBySizeClass = new Stack<byte[]>?[BufferBytesMax / SizeClassStepBytes];
    private readonly long _pooledBytesMax;
    private readonly bool _overwritesOnReturn;
    private long _pooledBytes;

    /// <summary>Creates an empty pool.</summary>
    /// <param name="bytesMax">How many bytes of free buffers are kept. The default is 4 MiB. A smaller value causes more allocations.</param>
    /// <param name="poisons">
    /// Whether returned buffers are overwritten, to expose use after return. Defaults to the <see cref="AppContext"/> switch <c>RaftKv.Audit</c>.
    /// </param>
    public EnvelopePool(long bytesMax = 4 * 1024 * 1024, bool? poisons = null)
    {
        _pooledBytesMax = bytesMax;
        _overwritesOnReturn = poisons ?? (AppContext.TryGetSwitch("RaftKv.Audit", out bool isAuditEnabled) && isAuditEnabled);
    }

    /// <summary>Returns a buffer of at least the given size, or null if the size is too large to pool.</summary>
    internal byte[]? Rent(int lengthMin)
    {
        if (lengthMin > BufferBytesMax)
            return null;
        int sizeClass = (lengthMin - 1) / SizeClassStepBytes;
        using (Uninterruptible.Enter(_lock))
        {
            if (_freeBySizeClass[sizeClass] is { Count: > 0 } freeBuffers)
            {
                _pooledBytes -= freeBuffers.Peek().Length;
                return freeBuffers.Pop();
            }
        }
        return GC.AllocateUninitializedArray<byte>((sizeClass + 1) * SizeClassStepBytes);
    }

    /// <summary>Returns a buffer that is no longer in use.</summary>
    internal void Return(byte[] buffer)
    {
        if (_overwritesOnReturn)
            buffer.AsSpan().Fill(0xDB);
        using (Uninterruptible.Enter(_lock))
        {
            if (_pooledBytes + buffer.Length > _pooledBytesMax)
                return;
            _pooledBytes += buffer.Length;
            (_freeBySizeClass[buffer.Length / SizeClassStepBytes - 1] ??= new Stack<byte[]>()).Push(buffer);
        }
    }
}
