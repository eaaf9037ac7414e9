using RaftKv.Raft.Messages;

namespace RaftKv.Raft;

/// <summary>Collects output directly in the next <see cref="Ready"/>, and pools the instances that the caller returns.</summary>
internal sealed class ReadyOutbox(MessagePool messagePool)
{
    // The pool size. It exceeds the number in flight while the disk keeps up, and limits the memory of idle groups.
    private const int PoolSizeMax = 32;

    private BoundedPool<Ready> _readyPool = new(PoolSizeMax);
    private Ready? _nextReady;

    public bool IsEmpty => _nextReady is null or { IsEmpty: true };

    private Ready NextReady => _nextReady ??= RentReady();

    public void Send(Message message) => NextReady.AddToSendNow(message);

    public void SendAfterPersist(Message message) => NextReady.AddToSendAfterPersist(message);

    public void Add(ReadResult result) => NextReady.InfrequentOutputs.Add(result);

    public void Add(ProposalResult result) => NextReady.InfrequentOutputs.Add(result);

    public void Add(RaftEvent @event) => NextReady.InfrequentOutputs.Add(@event);

    public void Add(LogRange range) => NextReady.InfrequentOutputs.Add(range);

    public void Add(SnapshotOrder fetchRequest) => NextReady.InfrequentOutputs.Add(fetchRequest);

    /// <summary>Numbers and returns the collected output. Later output goes into a new Ready.</summary>
    public Ready TakeReady(long readyNumber)
    {
        Ready ready = NextReady;
        ready.SetNumber(readyNumber);
        _nextReady = null;
        return ready;
    }

    public void Return(Ready ready)
    {
        ready.ReleaseContentsForReuse(messagePool);
        _readyPool.Add(ready);
    }

    public void Clear() => _nextReady?.Clear();

    private Ready RentReady()
    {
        Ready ready = _readyPool.TakeOrNull() ?? new Ready(this);
        ready.MarkInUse();
        return ready;
    }
}
