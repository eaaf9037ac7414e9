using System.Collections.Immutable;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Samples.RaftLoop;

/// <summary>What survives a crash. It is in memory here. On a real disk, each write must be atomic, and flushed before it returns.</summary>
internal sealed class MemberDisk(long incarnation, Configuration initialConfiguration)
{
    private readonly List<Entry> _entries = [];

    public long Incarnation => incarnation;

    public HardState HardState { get; private set; }

    public ListSnapshot Snapshot { get; private set; } = new(LogPosition.Zero, initialConfiguration, []);

    public IReadOnlyList<Entry> Entries => _entries;

    public void Write(PersistBatch batch)
    {
        HardState = batch.HardState ?? HardState;
        if (batch.Entries.Span is [var first, ..])
            _entries.RemoveAll(entry => entry.Index >= first.Index);
        _entries.AddRange(batch.Entries.Span);
    }

    public void Write(ListSnapshot snapshot)
    {
        // Later entries stay only if the log leads through the snapshot. Otherwise they come from a deposed leader (Raft 7).
        int included = _entries.FindIndex(entry => entry.Position == snapshot.Position) + 1;
        _entries.RemoveRange(0, included > 0 ? included : _entries.Count);
        Snapshot = snapshot;
    }

    public Entry[] Read(LogRange range) =>
        [.. _entries.SkipWhile(entry => entry.Index != range.First).TakeWhile(entry => entry.Index <= range.Last)];
}

/// <summary>The state and the members at one position.</summary>
internal sealed record ListSnapshot(LogPosition Position, Configuration Configuration, ImmutableList<string> Lines);
