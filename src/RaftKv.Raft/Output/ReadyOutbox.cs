using RaftKv.Raft.Messages;

namespace RaftKv.Raft;

/// <summary>Collects output directly in the next <see cref="Ready"/>, and pools the instances that the caller returns.</summary>
internal sealed class ReadyOutbox(MessagePool messages)
{
    // The pool size. It exceeds the number in flight while the disk keeps up, and limits the memory of idle groups.
    private const int PoolSizeMax = 32;

    private BoundedPool<Ready> _free = new(PoolSizeMax);
    private Ready? _next;

    public bool IsEmpty => _next is null or { IsEmpty: true };

    private Ready Next => _next ??= RentReady();

    public void Send(Message message) => Next.Send(message);

    public void SendAfterPersist(Message message) => Next.SendAfterPersisting(message);

    public void Add(ReadResult result) => Next.Extras.Add(result);

    public void Add(ProposalResult result) => Next.Extras.Add(result);

    public void Add(RaftEvent @event) => Next.Extras.Add(@event);

    public void Add(LogRange range) => Next.Extras.Add(range);

    public void Add(SnapshotOrder order) => Next.Extras.Add(order);

    /// <summary>Numbers and returns the collected output. Later output goes into a new Ready.</summary>
    public Ready Take(long number)
    {
        Ready ready = Next;
        ready.SetNumber(number);
        _next = null;
        return ready;
    }

    public void Return(Ready ready)
    {
        ready.Release(messages);
        _free.Add(ready);
    }

    public void Clear() => _next?.Clear();

    private Ready RentReady()
    {
        Ready ready = _free.Take() ?? new Ready(this);
        ready.MarkInUse();
        return ready;
    }
}
