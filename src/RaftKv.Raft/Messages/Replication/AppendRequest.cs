using System.Diagnostics.CodeAnalysis;
using RaftKv.Raft.Log;

namespace RaftKv.Raft.Messages;

/// <summary>
/// Replicates entries from the leader (AppendEntries, Raft 5.3). A request without entries probes whether the logs match at a position.
/// </summary>
public sealed class AppendRequest : Message
{
    private LogPosition _previous;
    private LogIndex _commit;
    private ReadOnlyMemory<Entry> _entries;
    private EntryChunk? _chunk;

    /// <summary>Creates a message to be filled by an object initializer.</summary>
    public AppendRequest()
        : base(MessageKind.AppendRequest)
    {
    }

    [SetsRequiredMembers]
    internal AppendRequest(RaftOptions sender)
        : base(MessageKind.AppendRequest, sender)
    {
    }

    /// <summary>The position of the entry that precedes <see cref="Entries"/>.</summary>
    public required LogPosition Previous { get => _previous; init => _previous = value; }

    /// <summary>The leader's commit index.</summary>
    public required LogIndex Commit { get => _commit; init => _commit = value; }

    /// <summary>Consecutive entries after <see cref="Previous"/>.</summary>
    public ReadOnlyMemory<Entry> Entries { get => _entries; init => _entries = value; }

    internal void SetBody(LogPosition previous, LogIndex commit, in EntrySlice slice)
    {
        slice.Chunk?.Pin();
        _previous = previous;
        _commit = commit;
        _entries = slice.Entries;
        _chunk = slice.Chunk;
    }

    internal void ReleaseEntries()
    {
        _chunk?.Unpin();
        _chunk = null;
        _entries = default;
    }
}
