using RaftKv.Raft.Messages;

namespace RaftKv.Raft;

/// <summary>Collects output directly in the next <see cref="Ready"/>.</summary>
internal sealed class ReadyOutbox
{
    private Ready? _nextReady;

    public CorePools Pools { get; set; } = new(busyCores: 1);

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

    public void Return(Ready ready) => Pools.Return(ready);

    public void Clear() => _nextReady?.Clear();

    private Ready RentReady()
    {
        Ready ready = Pools.RentReady();
        ready.MarkInUse(this);
        return ready;
    }
}
