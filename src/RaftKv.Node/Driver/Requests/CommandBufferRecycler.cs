using RaftKv.Node.Driver.Inputs;
using RaftKv.Raft;

namespace RaftKv.Node.Driver.Requests;

/// <summary>
/// Tracks the buffers of commands that this node has appended in its current term as leader, and returns each to its pool once it is unreferenced.
/// </summary>
/// <remarks>
/// An entry has three users: the core, while the entry is in its in-memory window; the holders of any <see cref="Ready"/> taken before the entry left
/// that window; and the state machine, until the entry is applied. A leader never truncates its own log, so an index identifies one entry. When
/// leadership ends, all buffers are left to the garbage collector. The same happens to buffers whose entries the core evicted long ago: the state
/// machine is then behind, and reads those entries from the log.
/// </remarks>
internal sealed class CommandBufferRecycler
{
    // Buffer sizes are rounded up, so they total more than the core counts.
    private const int BufferRoundingFactor = 2;

    private readonly Queue<TrackedBuffer> _buffers = new();
    private Term _term;
    private long _trackedBytes;

    // The start of the core's in-memory window when Ready number _readyNumberAtWindowStart was taken. Earlier entries had already left it.
    private LogIndex _firstInMemoryIndex;
    private long _readyNumberAtWindowStart;

    /// <summary>Records a command that this member has appended as leader.</summary>
    public void Add(Term term, LogIndex index, EnvelopePool pool, byte[] memory)
    {
        if (term != _term)
            Clear();
        _term = term;
        _buffers.Enqueue(new TrackedBuffer(index, pool, memory));
        _trackedBytes += memory.Length;
    }

    /// <summary>Returns unreferenced buffers to their pools.</summary>
    /// <param name="core">The core. It must have no pending Ready.</param>
    /// <param name="lastTakenReadyNumber">The number of the last Ready that was taken.</param>
    /// <param name="lastReturnedReadyNumber">Every Ready up to this number was handed back.</param>
    /// <param name="appliedIndex">The machine has applied everything up to here.</param>
    public void ReturnUnreferenced(RaftCore core, long lastTakenReadyNumber, long lastReturnedReadyNumber, LogIndex appliedIndex)
    {
        if (_buffers.Count == 0)
            return;
        if (core.Role != Role.Leader || core.Term != _term)
        {
            Clear();
            return;
        }
        if (lastReturnedReadyNumber < _readyNumberAtWindowStart)
            return;
        long trackedBytesMax = BufferRoundingFactor * (core.HeldBytes + core.UnwrittenBytes);
        while (_buffers.TryPeek(out TrackedBuffer buffer) && buffer.Index < _firstInMemoryIndex
            && (buffer.Index <= appliedIndex || _trackedBytes > trackedBytesMax))
        {
            _buffers.Dequeue();
            _trackedBytes -= buffer.Memory.Length;
            if (buffer.Index <= appliedIndex)
                buffer.Pool.Return(buffer.Memory);
        }
        (_firstInMemoryIndex, _readyNumberAtWindowStart) = (core.FirstInMemory, lastTakenReadyNumber);
    }

    private void Clear()
    {
        _buffers.Clear();
        _trackedBytes = 0;
        (_firstInMemoryIndex, _readyNumberAtWindowStart) = (LogIndex.Zero, 0);
    }

    private readonly record struct TrackedBuffer(LogIndex Index, EnvelopePool Pool, byte[] Memory);
}
