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
    private readonly Outbox _owner;
    private PersistBatch? _batch;
    private bool _persists;
    private Batch<Message> _now;
    private Batch<Message> _afterPersist;
    private ReadOnlyMemory<Entry> _apply;
    private EntryChunk? _applyChunk;
    private ReadyExtras? _answers;
    private bool _isHandedBack;
    private long _number;

    internal Ready(Outbox owner) => _owner = owner;

    /// <summary>The number to pass to <see cref="RaftCore.Persisted"/>. Numbers start at 1 and have no gaps.</summary>
    public long Number => Held._number;

    /// <summary>The data to write, or null if there is none.</summary>
    public PersistBatch? Persist => Held._persists ? _batch : null;

    /// <summary>Messages that may be sent immediately, in parallel with the write (thesis 10.2.1).</summary>
    public ReadOnlyMemory<Message> SendNow => Held._now.Items;

    /// <summary>
    /// Messages, such as votes and acknowledgements, that must not be sent until this and every earlier <see cref="Persist"/> is durable.
    /// </summary>
    public ReadOnlyMemory<Message> SendAfterPersist => Held._afterPersist.Items;

    /// <summary>Entries to apply, in order. They are committed and locally durable. Each is delivered exactly once between restarts.</summary>
    public ReadOnlyMemory<Entry> Apply => Held._apply;

    /// <summary>Ranges to read from the log on disk. Pass the results to <see cref="RaftCore.LogRead"/>.</summary>
    public ReadOnlyMemory<LogRange> ReadLog => Held._answers?.Ranges ?? default;

    /// <summary>Snapshots to fetch from the leader, because it has compacted entries that this member needs.</summary>
    public ReadOnlyMemory<SnapshotOrder> Snapshots => Held._answers?.Snapshots ?? default;

    /// <summary>The results of <see cref="RaftCore.Read"/>.</summary>
    public ReadOnlyMemory<ReadResult> Reads => Held._answers?.Reads ?? default;

    /// <summary>The results of forwarded proposals.</summary>
    public ReadOnlyMemory<ProposalResult> Proposals => Held._answers?.Proposals ?? default;

    /// <summary>Notifications for observers. The protocol does not depend on their handling.</summary>
    public ReadOnlyMemory<RaftEvent> Events => Held._answers?.Events ?? default;

    /// <summary>Whether it has no messages, results or events yet.</summary>
    internal bool IsEmpty => _now.Count == 0 && _afterPersist.Count == 0 && _answers is null or { IsEmpty: true };

    internal ReadyExtras Answers => _answers ??= new ReadyExtras();

    private Ready Held => _isHandedBack
        ? throw new InvalidOperationException($"This {nameof(Ready)} was already returned to the Raft core, and can no longer be used.")
        : this;

    internal bool BelongsTo(Outbox outbox) => _owner == outbox;

    internal void Send(Message message) => _now.Add(message);

    internal void SendAfterPersisting(Message message) => _afterPersist.Add(message);

    /// <summary>Makes the deferred messages sendable immediately. Called when no disk write is pending.</summary>
    internal void ReleaseAfterPersist()
    {
        if (_afterPersist.Count > 0)
            _now.MoveFrom(ref _afterPersist);
    }

    internal void Begin() => _isHandedBack = false;

    internal void SetNumber(long number) => _number = number;

    internal void SetPersist(RaftLog log, HardState? hardState)
    {
        _batch ??= new PersistBatch();
        _batch.Fill(_number, log, hardState);
        _persists = true;
    }

    internal void SetApply(in EntrySlice page)
    {
        page.Chunk?.Pin();
        _apply = page.Entries;
        _applyChunk = page.Chunk;
    }

    /// <summary>Discards the collected messages and results.</summary>
    internal void Clear()
    {
        _now.Clear();
        _afterPersist.Clear();
        _answers?.Clear();
    }

    /// <summary>Releases the contents for reuse, after the caller has finished with them.</summary>
    internal void HandBack(MessagePool messages)
    {
        _ = Held;
        foreach (Message message in _now.Span)
            messages.TakeBack(message);
        foreach (Message message in _afterPersist.Span)
            messages.TakeBack(message);
        Clear();
        if (_persists)
            _batch!.HandBack();
        _persists = false;
        _applyChunk?.Unpin();
        _applyChunk = null;
        _apply = default;
        _isHandedBack = true;
    }
}
