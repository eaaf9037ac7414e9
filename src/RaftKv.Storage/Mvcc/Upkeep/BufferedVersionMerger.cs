using System.Buffers.Binary;
using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Merges waiting versions into their leaves, in repeated rounds over the keys. Each leaf is copied once for all versions that arrived since the last
/// round. Only the writer uses this class.
/// </summary>
/// <remarks>
/// <para>The round's position is not persisted, so it restarts when the store is opened. Once a full round has passed since a generation was closed,
/// that generation has no waiting versions left.</para>
/// <para>Keys move from the WaitingKeys tree to the EarlyWaitingKeys tree in the same way. WaitingKeys stays small, so checkpoints write little of
/// it, and each page of EarlyWaitingKeys receives many keys at once.</para>
/// </remarks>
internal sealed class BufferedVersionMerger(TreeStore store, BufferedVersions waiting)
{
    // The average number of waiting versions per leaf. A leaf has twice as many when the round reaches it.
    private const int WaitingPerLeaf = 3;

    // At most one in this many keys has a waiting version, because reading such a key costs an extra page.
    private const int WaitingShareMax = 4;

    private readonly List<Moved> _moved = [];
    private byte[] _bytes = [];
    private int _length;
    private readonly Queue<Round> _complete = [];   // the round's state at each change of generation
    private Round _round = new(0, [], -1, -1);
    private Round _next;                    // the round's state after the current slice commits
    private byte[] _position = [];          // where MoveNames continues

    // The location of a key in the buffer. The value to put follows the key.
    private readonly record struct Moved(int Start, int KeyLength, int Length);

    // A round's number and position, the current generation, and the generation before which no version is waiting (-1 for none).
    private readonly record struct Round(long Number, byte[] Position, long Generation, long Unused)
    {
        // Whether a full round has passed since the given state.
        public bool IsOneFrom(in Round other) => Number > other.Number + 1
            || (Number == other.Number + 1 && Position.AsSpan().SequenceCompareTo(other.Position) >= 0);
    }

    /// <summary>Whether too many versions are waiting, or their trees need cleaning up.</summary>
    public bool IsDue(TreeState state) => MustSettle(state.Trees) || HasManyNames(state.Trees);

    private bool MustSettle(TreeRoot[] trees)
    {
        long count = BufferedVersion.Count(trees);
        if (count == 0)
            return trees[MvccTree.BufferedVersions].Count > 0;
        long keys = trees[MvccTree.Keys].Count;
        long countMax = waiting.FitsMemory(keys) ? 0 : Math.Min(keys / WaitingShareMax, Math.Max(1, waiting.Leaves(keys)) * WaitingPerLeaf);
        return count > countMax || _round.Unused >= 0;
    }

    /// <summary>Runs one slice of at most the given number of versions.</summary>
    public void Step(TreeTransaction transaction, VersionReader versions, int versionsMax)
    {
        // Merge only if too many versions are waiting. Merging whenever keys move between the two lists would copy each leaf for one or two versions.
        bool mustSettle = MustSettle(versions.Trees);
        if (HasManyNames(versions.Trees))
            MoveNames(transaction, versions, versionsMax);
        ref long generation = ref versions.Marks[MvccMetaField.Generation];
        if (!mustSettle)
            _next = _round;
        else if (_round.Unused >= 0)
            _next = DropGeneration(transaction, versions) ? _round : _round with { Unused = -1 };
        else if (BufferedVersion.Count(versions.Trees) == 0)
            _next = _round with { Unused = ++generation };
        else
            _next = Settle(transaction, versions, versionsMax);
        _next = _next with { Generation = generation };
    }

    /// <summary>Advances past the last slice, after it has been committed. An uncommitted slice is repeated.</summary>
    public void GoOn()
    {
        if (_next.Generation != _round.Generation)
            _complete.Enqueue(_next);
        _round = _next;
        while (_complete.TryPeek(out Round then) && _round.IsOneFrom(then))
            _round = _round with { Unused = Math.Max(_round.Unused, _complete.Dequeue().Generation) };
    }

    private bool HasManyNames(TreeRoot[] trees) => trees[MvccTree.WaitingKeys].Count > waiting.LateKeysMax;

    private Round Settle(TreeTransaction transaction, VersionReader versions, int versionsMax)
    {
        var keys = new BufferedKeyCursor(versions);
        for (Begin(keys, versions, _round.Position); keys.IsValid && _moved.Count < versionsMax; keys.MoveNext())
        {
            versions.Reader.Pin();
            Add(keys.Key, keys.Version);
        }
        if (_moved.Count == 0)
            return _round with { Number = _round.Number + 1, Position = [] };
        Put(transaction, MvccTree.Keys);
        waiting.NoteLeaf(store.Writer.Path.Page(store.Writer.Path.Depth).Count);
        byte[] end = End();
        waiting.Forget(transaction, Key(_moved[0]), end);
        transaction.EndChange();
        return _round with { Position = end };
    }

    private void MoveNames(TreeTransaction transaction, VersionReader versions, int namesMax)
    {
        var keys = new BufferedKeyCursor(versions, lateOnly: true);
        for (Begin(keys, versions, _position); keys.IsValid && _moved.Count < namesMax; keys.MoveNext())
        {
            versions.Reader.Pin();
            Add(keys.Key, keys.Generation);
        }
        _position = [];
        if (_moved.Count == 0)
            return;
        Put(transaction, MvccTree.EarlyWaitingKeys);
        _position = End();
        waiting.Forget(transaction, MvccTree.WaitingKeys, Key(_moved[0]), _position);
        transaction.EndChange();
    }

    private void Begin(BufferedKeyCursor keys, VersionReader versions, byte[] position)
    {
        _moved.Clear();
        _length = 0;
        versions.Reader.Pin();
        keys.SeekAtLeast(position);
    }

    private void Add(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        int length = key.Length + value.Length;
        if (_length + length > _bytes.Length)
            Array.Resize(ref _bytes, Math.Max(_length + length, 2 * _bytes.Length));
        key.CopyTo(_bytes.AsSpan(_length));
        value.CopyTo(_bytes.AsSpan(_length + key.Length));
        _moved.Add(new Moved(_length, key.Length, value.Length));
        _length += length;
    }

    // Puts the collected entries into a tree. It begins a change, which the caller must end.
    private void Put(TreeTransaction transaction, int tree)
    {
        transaction.BeginChange(usesReserve: false);
        foreach (Moved moved in _moved)
        {
            transaction.Reader.Pin();
            store.Writer.Put(transaction, tree, Key(moved), _bytes.AsSpan(moved.Start + moved.KeyLength, moved.Length), isRun: false);
        }
    }

    private ReadOnlySpan<byte> Key(Moved moved) => _bytes.AsSpan(moved.Start, moved.KeyLength);

    // The successor of the last key.
    private byte[] End() => [.. Key(_moved[^1]), 0];

    // Drops the oldest unused generation, or returns false if there is none. It drops only one, so that the writer is not blocked for long.
    private bool DropGeneration(TreeTransaction transaction, VersionReader versions)
    {
        versions.Reader.Pin();
        var first = new TreeCursor(versions.Reader, versions.Trees[MvccTree.BufferedVersions].Root);
        uint generation = first.SeekFirst() ? BinaryPrimitives.ReadUInt32BigEndian(first.CopyKey()) : uint.MaxValue;
        if (generation >= _round.Unused)
            return false;
        Span<byte> end = stackalloc byte[BufferedVersion.GenerationBytes];
        BinaryPrimitives.WriteUInt32BigEndian(end, generation + 1);
        transaction.BeginChange(usesReserve: true);
        store.Writer.DeleteRange(transaction, MvccTree.BufferedVersions, default, end, isOpen: false);
        transaction.EndChange();
        return true;
    }
}
