using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Storage.Wal;

namespace RaftKv.Testing.World;

/// <summary>
/// Checks that a Ready is in the log when it is reported as persisted. A leader counts its own entries from then on, and a candidate its own vote.
/// They send no message for that, so <see cref="DurableBeforeSendChecker"/> cannot see it.
/// </summary>
internal sealed class ReadyDurabilityChecker(NodeId member)
{
    private readonly Queue<(long Number, HardState? HardState, LogPosition? Last)> _queued = new();

    public void Add(Ready ready)
    {
        if (ready.Persist is { } persist)
            _queued.Enqueue((ready.Number, persist.HardState, persist.Entries.IsEmpty ? null : persist.Entries.Span[^1].Position));
    }

    /// <exception cref="SimulationException">The log does not end as the Readys up to the number have left it.</exception>
    public void Verify(long readyNumber, WriteAheadLog log)
    {
        HardState? hardState = null;
        LogPosition? last = null;
        while (_queued.Count > 0 && _queued.Peek().Number <= readyNumber)
        {
            (_, HardState? newState, LogPosition? newLast) = _queued.Dequeue();
            (hardState, last) = (newState ?? hardState, newLast ?? last);
        }
        (long group, PersistedGroupState? state) = DurableBeforeSendChecker.ReadStoredState(default, log);
        if (hardState is not null && hardState != state?.HardState)
            throw new SimulationException($"Member {member} reported its vote in term {hardState.Value.Term} as persisted before it was durable.");
        if (last is { } entry && (log.LastIndex(group) != entry.Index.Value || log.Tag(group, entry.Index.Value) != entry.Term.Value))
            throw new SimulationException($"Member {member} reported entry {entry} as persisted before it was durable.");
    }
}
