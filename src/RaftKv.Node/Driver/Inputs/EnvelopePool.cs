using System.ComponentModel;

namespace RaftKv.Node.Driver;

/// <summary>
/// Pools the buffers of this node's commands, for state machines that do not retain commands (<see cref="IStateMachine.KeepsCommands"/>). A buffer is
/// reused after the log has finished with it. Thread-safe.
/// </summary>
/// <remarks>
/// A buffer is returned only if this member appended the command as leader and has led ever since. Any other buffer is left to the garbage collector,
/// which costs memory but cannot corrupt a command. Rented buffers are not tracked, so a buffer that is never returned only costs an allocation.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class EnvelopePool
{
    // Buffer sizes are rounded up to multiples of this step. Long commands are not pooled, because copying them costs more than allocating.
    private const int StepBytes = 64;
    private const int BytesMax = 4096;

    private readonly Lock _lock = new();
    private readonly Stack<byte[]>?[] _free = new Stack<byte[]>?[BytesMax / StepBytes];
    private readonly long _bytesMax;
    private readonly bool _poisons;
    private long _bytes;

    /// <summary>Creates an empty pool.</summary>
    /// <param name="bytesMax">How many bytes of free buffers are kept. The default is 4 MiB. A smaller value causes more allocations.</param>
    /// <param name="poisons">
    /// Whether returned buffers are overwritten, to expose use after return. Defaults to the <see cref="AppContext"/> switch <c>RaftKv.Audit</c>.
    /// </param>
    public EnvelopePool(long bytesMax = 4 * 1024 * 1024, bool? poisons = null)
    {
        _bytesMax = bytesMax;
        _poisons = poisons ?? (AppContext.TryGetSwitch("RaftKv.Audit", out bool isOn) && isOn);
    }

    /// <summary>Returns a buffer of at least the given size, or null if the size is too large to pool.</summary>
    internal byte[]? Rent(int bytes)
    {
        if (bytes > BytesMax)
            return null;
        int step = (bytes - 1) / StepBytes;
        lock (_lock)
        {
            if (_free[step] is { Count: > 0 } free)
            {
                _bytes -= free.Peek().Length;
                return free.Pop();
            }
        }
        return GC.AllocateUninitializedArray<byte>((step + 1) * StepBytes);
    }

    /// <summary>Returns a buffer that is no longer in use.</summary>
    internal void Return(byte[] memory)
    {
        if (_poisons)
            memory.AsSpan().Fill(0xDB);
        lock (_lock)
        {
            if (_bytes + memory.Length > _bytesMax)
                return;
            _bytes += memory.Length;
            (_free[memory.Length / StepBytes - 1] ??= new Stack<byte[]>()).Push(memory);
        }
    }
}
