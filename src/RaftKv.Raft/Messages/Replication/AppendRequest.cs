using System.Diagnostics.CodeAnalysis;
using RaftKv.Raft.Log;

namespace RaftKv.Raft.Messages;

/// <summary>
/// Replicates entries from the leader (AppendEntries, Raft 5.3). A request without entries probes whether the logs match at a position.
/// </summary>
internal sealed class AppendRequest : Message
{
    private LogPosition _previousPosition;
    private LogIndex _commitIndex;
    private ReadOnlyMemory<Entry> _entries;
    private EntryChunk? _pinnedChunk;

    /// <summary>Creates a message to be filled by an object initializer.</summary>
    public AppendRequest()
        : base(MessageKind.AppendRequest)
    {
    }

    [SetsRequiredMembers]
    internal AppendRequest(in MessageHeader header)
        : base(MessageKind.AppendRequest, header)
    {
    }

    /// <summary>The position of the entry that precedes <see cref="Entries"/>.</summary>
    public required LogPosition Previous { get => _previousPosition; init => _previousPosition = value; }

    /// <summary>The leader's commit index.</summary>
    public required LogIndex Commit { get => _commitIndex; init => _commitIndex = value; }

    /// <summary>Consecutive entries after <see cref="Previous"/>.</summary>
    public ReadOnlyMemory<Entry> Entries { get => _entries; init => _entries = value; }

    internal void SetBody(LogPosition previousPosition, LogIndex commitIndex, in EntrySlice slice)
    {
        slice.Chunk?.Pin();
        _previousPosition = previousPosition;
        _commitIndex = commitIndex;
        _entries = slice.Entries;
        _pinnedChunk = slice.Chunk;
    }

    internal void ReleaseEntries()
    {
        _pinnedChunk?.Unpin();
        _pinnedChunk = null;
        _entries = default;
    }
}
