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
    private readonly Queue<(long Number, HardState? HardState, LogPosition? Last)> _pendingPersists = new();

    public void TrackReady(Ready ready)
    {
        if (ready.Persist is { } persist)
            _pendingPersists.Enqueue((ready.Number, persist.HardState, persist.Entries.IsEmpty ? null : persist.Entries.Span[^1].Position));
    }

    /// <exception cref="SimulationException">The log does not end as the Readys up to the number have left it.</exception>
    public void VerifyPersistedUpTo(long readyNumber, WriteAheadLog log)
    {
        HardState? hardState = null;
        LogPosition? lastPosition = null;
        while (_pendingPersists.Count > 0 && _pendingPersists.Peek().Number <= readyNumber)
        {
            (_, HardState? newHardState, LogPosition? newLastPosition) = _pendingPersists.Dequeue();
            (hardState, lastPosition) = (newHardState ?? hardState, newLastPosition ?? lastPosition);
        }
        (long walGroupId, PersistedGroupState? state) = DurableBeforeSendChecker.ReadStoredState(default, log);
        if (hardState is not null && hardState != state?.HardState)
            throw new SimulationException($"Member {member} reported its vote in term {hardState.Value.Term} as persisted before it was durable.");
        if (lastPosition is { } entryPosition
            && (log.LastIndex(walGroupId) != entryPosition.Index.Value || log.Tag(walGroupId, entryPosition.Index.Value) != entryPosition.Term.Value))
            throw new SimulationException($"Member {member} reported entry {entryPosition} as persisted before it was durable.");
    }
}
