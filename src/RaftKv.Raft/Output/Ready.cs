using RaftKv.Raft.Log;
using RaftKv.Raft.Messages;

namespace RaftKv.Raft;

/// <summary>
/// A batch of work for the core's caller: data to persist, messages to send and entries to apply. The only ordering rules are those on its
/// properties.
/// </summary>
/// <remarks>
/// Several instances may be in flight at once. The contents are immutable, and stay valid until the caller passes the instance to
/// <see cref="RaftCore.Return"/>, which is optional. Entries and their payloads stay valid after that too.
/// </remarks>
public sealed class Ready
{
    private ReadyOutbox? _owner;
    private PersistBatch? _persistBatch;
    private bool _hasPersistBatch;
    private ReusableList<Message> _sendNow;
    private ReusableList<Message> _sendAfterPersist;
    private ReadOnlyMemory<Entry> _entriesToApply;
    private EntryChunk? _pinnedApplyChunk;
    private InfrequentReadyOutputs? _infrequentOutputs;
    private bool _isReturnedToPool;
    private long _readyNumber;

    internal Ready()
    {
    }

    /// <summary>The number to pass to <see cref="RaftCore.Persisted"/>. Numbers start at 1 and have no gaps.</summary>
    public long Number => ThisOrThrowIfReturned._readyNumber;

    /// <summary>The data to write, or null if there is none.</summary>
    public PersistBatch? Persist => ThisOrThrowIfReturned._hasPersistBatch ? _persistBatch : null;

    /// <summary>Messages that may be sent immediately, in parallel with the write (thesis 10.2.1).</summary>
    public ReadOnlyMemory<Message> SendNow => ThisOrThrowIfReturned._sendNow.Items;

    /// <summary>
    /// Messages, such as votes and acknowledgements, that must not be sent until this and every earlier <see cref="Persist"/> is durable.
    /// </summary>
    public ReadOnlyMemory<Message> SendAfterPersist => ThisOrThrowIfReturned._sendAfterPersist.Items;

    /// <summary>Entries to apply, in order. They are committed and locally durable. Each is delivered exactly once between restarts.</summary>
    public ReadOnlyMemory<Entry> Apply => ThisOrThrowIfReturned._entriesToApply;

    /// <summary>Ranges to read from the log on disk. Pass the results to <see cref="RaftCore.LogRead"/>.</summary>
    public ReadOnlyMemory<LogRange> ReadLog => ThisOrThrowIfReturned._infrequentOutputs?.RangesToRead ?? default;

    /// <summary>Snapshots to fetch from the leader, because it has compacted entries that this member needs.</summary>
    public ReadOnlyMemory<SnapshotOrder> Snapshots => ThisOrThrowIfReturned._infrequentOutputs?.SnapshotsToFetch ?? default;

    /// <summary>The results of <see cref="RaftCore.Read"/>.</summary>
    public ReadOnlyMemory<ReadResult> Reads => ThisOrThrowIfReturned._infrequentOutputs?.ReadResults ?? default;

    /// <summary>The results of forwarded proposals.</summary>
    public ReadOnlyMemory<ProposalResult> Proposals => ThisOrThrowIfReturned._infrequentOutputs?.ProposalResults ?? default;

    /// <summary>Notifications for observers. The protocol does not depend on their handling.</summary>
    public ReadOnlyMemory<RaftEvent> Events => ThisOrThrowIfReturned._infrequentOutputs?.Events ?? default;

    /// <summary>Whether it has no messages, results or events yet.</summary>
    internal bool IsEmpty => _sendNow.Count == 0 && _sendAfterPersist.Count == 0 && _infrequentOutputs is null or { IsEmpty: true };

    internal InfrequentReadyOutputs InfrequentOutputs => _infrequentOutputs ??= new InfrequentReadyOutputs();

    private Ready ThisOrThrowIfReturned => _isReturnedToPool
        ? throw new InvalidOperationException($"This {nameof(Ready)} was already returned to the Raft core, and can no longer be used.")
        : this;

    internal bool BelongsTo(ReadyOutbox outbox) => _owner == outbox;

    internal void AddToSendNow(Message message) => _sendNow.Add(message);

    internal void AddToSendAfterPersist(Message message) => _sendAfterPersist.Add(message);

    /// <summary>Makes the deferred messages sendable immediately. Called when no disk write is pending.</summary>
    internal void MoveAfterPersistToSendNow()
    {
        if (_sendAfterPersist.Count > 0)
            _sendNow.MoveFrom(ref _sendAfterPersist);
    }

    internal void MarkInUse(ReadyOutbox owner) => (_owner, _isReturnedToPool) = (owner, false);

    internal void SetNumber(long number) => _readyNumber = number;

    internal void SetPersistBatch(RaftLog log, HardState? hardState)
    {
        _persistBatch ??= new PersistBatch();
        _persistBatch.Fill(_readyNumber, log, hardState);
        _hasPersistBatch = true;
    }

    internal void SetEntriesToApply(in EntrySlice batch)
    {
        batch.Chunk?.Pin();
        _entriesToApply = batch.Entries;
        _pinnedApplyChunk = batch.Chunk;
    }

    /// <summary>Discards the collected messages and results.</summary>
    internal void Clear()
    {
        _sendNow.Clear();
        _sendAfterPersist.Clear();
        _infrequentOutputs?.Clear();
    }

    /// <summary>Releases the contents for reuse, after the caller has finished with them.</summary>
    internal void ReleaseContentsForReuse(MessagePool messagePool)
    {
        _ = ThisOrThrowIfReturned;
        foreach (Message message in _sendNow.Span)
            messagePool.Return(message);
        foreach (Message message in _sendAfterPersist.Span)
            messagePool.Return(message);
        Clear();
        if (_hasPersistBatch)
            _persistBatch!.ReleaseEntries();
        _hasPersistBatch = false;
        _pinnedApplyChunk?.Unpin();
        _pinnedApplyChunk = null;
        _entriesToApply = default;
        _isReturnedToPool = true;
    }
}
