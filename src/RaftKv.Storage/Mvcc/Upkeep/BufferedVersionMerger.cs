using System.Buffers.Binary;
using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Merges buffered versions into their leaves, in repeated rounds over the keys. Each leaf is copied once for all versions that arrived since the
/// last round. Only the writer uses this class.
/// </summary>
/// <remarks>
/// <para>The round's position is not persisted, so it restarts when the store is opened. Once a full round has passed since a generation was closed,
/// that generation has no buffered versions left.</para>
/// <para>Keys move from the BufferedKeys tree to the OlderBufferedKeys tree in the same way. BufferedKeys stays small, so checkpoints write little of
/// it, and each page of OlderBufferedKeys receives many keys at once.</para>
/// </remarks>
internal sealed class BufferedVersionMerger(TreeStore store, BufferedVersionWriter bufferedWriter)
{
    // The average number of buffered versions per leaf. A leaf has twice as many when the round reaches it.
    private const int BufferedVersionsPerLeaf = 3;

    // At most one in this many keys has a buffered version, because reading such a key costs an extra page.
    private const int KeysPerBufferedVersionMin = 4;

    // The most generations whose start is remembered. Forgetting the oldest start only delays the drop of the generation before it.
    private const int GenerationStartsMax = 4096;

    private readonly List<MovedEntryLocation> _entriesToMove = [];
    private byte[] _movedEntryBuffer = [];
    private int _usedBytes;
    private readonly Queue<MergeProgress> _progressAtGenerationStarts = [];   // the round's state at each change of generation
    private MergeProgress _progress = new(0, [], -1, -1);
    private MergeProgress _uncommittedProgress;                    // the round's state after the current slice commits
    private byte[] _moveResumeKey = [];          // where MoveRecentKeys continues

    // The location of a key in the buffer. The value to put follows the key.
    private readonly record struct MovedEntryLocation(int Start, int KeyLength, int ValueLength);

    // A round's number and position, the current generation, and the generation before which no version is waiting (-1 for none).
    private readonly record struct MergeProgress(long RoundNumber, byte[] ResumeKey, long Generation, long DropGenerationsBefore)
    {
        // Whether a full round has passed since the given state.
        public bool IsFullRoundAfter(in MergeProgress other) => RoundNumber > other.RoundNumber + 1
            || (RoundNumber == other.RoundNumber + 1 && ResumeKey.AsSpan().SequenceCompareTo(other.ResumeKey) >= 0);
    }

    /// <summary>Whether too many versions are waiting, or their trees need cleaning up.</summary>
    public bool IsDue(CommittedTreeState state) => MustMerge(state.Trees) || HasTooManyRecentKeys(state.Trees);

    private bool MustMerge(TreeRoot[] trees)
    {
        long bufferedKeyCount = BufferedVersionLookup.EstimateBufferedKeyCount(trees);
        if (bufferedKeyCount == 0)
            return trees[MvccTreeId.BufferedVersions].EntryCount > 0;
        long keyCount = trees[MvccTreeId.Keys].EntryCount;
        long bufferedKeysMax = bufferedWriter.LeavesFitInMemory(keyCount)
            ? 0
            : Math.Min(keyCount / KeysPerBufferedVersionMin, Math.Max(1, bufferedWriter.EstimateLeafCount(keyCount)) * BufferedVersionsPerLeaf);
        return bufferedKeyCount > bufferedKeysMax || _progress.DropGenerationsBefore >= 0;
    }

    /// <summary>Runs one slice of at most the given number of versions.</summary>
    public void Step(TreeTransaction transaction, VersionReader versionReader, int versionsMax)
    {
        // Merge only if too many versions are waiting. Merging whenever keys move between the two lists would copy each leaf for one or two versions.
        bool mustMerge = MustMerge(versionReader.Trees);
        if (HasTooManyRecentKeys(versionReader.Trees))
            MoveRecentKeysToOlderTree(transaction, versionReader, versionsMax);
        ref long generation = ref versionReader.MetaFields[MvccMetaFieldIndex.BufferGeneration];
        if (!mustMerge)
            _uncommittedProgress = _progress;
        else if (_progress.DropGenerationsBefore >= 0)
            _uncommittedProgress = TryDropOldestGeneration(transaction, versionReader) ? _progress : _progress with { DropGenerationsBefore = -1 };
        else if (BufferedVersionLookup.EstimateBufferedKeyCount(versionReader.Trees) == 0)
            _uncommittedProgress = _progress with { DropGenerationsBefore = ++generation };
        else
            _uncommittedProgress = MergeIntoLeaves(transaction, versionReader, versionsMax);
        _uncommittedProgress = _uncommittedProgress with { Generation = generation };
    }

    /// <summary>Advances past the last slice, after it has been committed. An uncommitted slice is repeated.</summary>
    public void OnStepCommitted()
    {
        if (_uncommittedProgress.Generation != _progress.Generation)
            _progressAtGenerationStarts.Enqueue(_uncommittedProgress);
        if (_progressAtGenerationStarts.Count > GenerationStartsMax)
            _progressAtGenerationStarts.Dequeue();
        _progress = _uncommittedProgress;
        while (_progressAtGenerationStarts.TryPeek(out MergeProgress generationStart) && _progress.IsFullRoundAfter(generationStart))
            _progress = _progress with
            {
                DropGenerationsBefore = Math.Max(_progress.DropGenerationsBefore, _progressAtGenerationStarts.Dequeue().Generation),
            };
    }

    private bool HasTooManyRecentKeys(TreeRoot[] trees) => trees[MvccTreeId.BufferedKeys].EntryCount > bufferedWriter.RecentKeysMax;

    private MergeProgress MergeIntoLeaves(TreeTransaction transaction, VersionReader versionReader, int versionsMax)
    {
        var keyCursor = new BufferedKeyCursor(versionReader);
        for (BeginCollecting(keyCursor, versionReader, _progress.ResumeKey); keyCursor.IsValid
            && _entriesToMove.Count < versionsMax; keyCursor.MoveNext())
            CollectEntry(keyCursor.Key, keyCursor.NewestVersionBytes);
        if (_entriesToMove.Count == 0)
            return _progress with { RoundNumber = _progress.RoundNumber + 1, ResumeKey = [] };
        PutCollectedEntries(transaction, MvccTreeId.Keys);
        bufferedWriter.UpdateAverageEntriesPerLeaf(store.Writer.Path.PageAt(store.Writer.Path.LeafDepth).CellCount);
        byte[] endKey = KeyAfterLastEntry();
        bufferedWriter.RemoveKeys(transaction, KeyOf(_entriesToMove[0]), endKey);
        transaction.EndChange();
        return _progress with { ResumeKey = endKey };
    }

    private void MoveRecentKeysToOlderTree(TreeTransaction transaction, VersionReader versionReader, int keysMax)
    {
        var keyCursor = new BufferedKeyCursor(versionReader, recentOnly: true);
        for (BeginCollecting(keyCursor, versionReader, _moveResumeKey); keyCursor.IsValid && _entriesToMove.Count < keysMax; keyCursor.MoveNext())
            CollectEntry(keyCursor.Key, keyCursor.Generation);
        _moveResumeKey = [];
        if (_entriesToMove.Count == 0)
            return;
        PutCollectedEntries(transaction, MvccTreeId.OlderBufferedKeys);
        _moveResumeKey = KeyAfterLastEntry();
        bufferedWriter.RemoveKeys(transaction, MvccTreeId.BufferedKeys, KeyOf(_entriesToMove[0]), _moveResumeKey);
        transaction.EndChange();
    }

    private void BeginCollecting(BufferedKeyCursor keyCursor, VersionReader versionReader, byte[] startKey)
    {
        _entriesToMove.Clear();
        _usedBytes = 0;
        versionReader.PageReader.Pin();
        keyCursor.SeekAtLeast(startKey);
    }

    private void CollectEntry(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        int length = key.Length + value.Length;
        if (_usedBytes + length > _movedEntryBuffer.Length)
            Array.Resize(ref _movedEntryBuffer, Math.Max(_usedBytes + length, 2 * _movedEntryBuffer.Length));
        key.CopyTo(_movedEntryBuffer.AsSpan(_usedBytes));
        value.CopyTo(_movedEntryBuffer.AsSpan(_usedBytes + key.Length));
        _entriesToMove.Add(new MovedEntryLocation(_usedBytes, key.Length, value.Length));
        _usedBytes += length;
    }

    // Puts the collected entries into a tree. It begins a change, which the caller must end.
    private void PutCollectedEntries(TreeTransaction transaction, int treeId)
    {
        transaction.BeginChange(mayUseReserve: false);
        foreach (MovedEntryLocation entry in _entriesToMove)
        {
            transaction.Reader.Pin();
            store.Writer.Put(
                transaction, treeId, KeyOf(entry), _movedEntryBuffer.AsSpan(entry.Start + entry.KeyLength, entry.ValueLength), isOverflow: false);
        }
    }

    private ReadOnlySpan<byte> KeyOf(MovedEntryLocation entry) => _movedEntryBuffer.AsSpan(entry.Start, entry.KeyLength);

    // The successor of the last key.
    private byte[] KeyAfterLastEntry() => [.. KeyOf(_entriesToMove[^1]), 0];

    // Drops the oldest unused generation, or returns false if there is none. It drops only one, so that the writer is not blocked for long.
    private bool TryDropOldestGeneration(TreeTransaction transaction, VersionReader versionReader)
    {
        versionReader.PageReader.Pin();
        var cursor = new TreeCursor(versionReader.PageReader, versionReader.Trees[MvccTreeId.BufferedVersions].Root);
        uint generation = cursor.SeekFirst() ? BinaryPrimitives.ReadUInt32BigEndian(cursor.CopyKey()) : uint.MaxValue;
        if (generation >= _progress.DropGenerationsBefore)
            return false;
        Span<byte> endKey = stackalloc byte[BufferedVersionLookup.GenerationPrefixBytes];
        BinaryPrimitives.WriteUInt32BigEndian(endKey, generation + 1);
        transaction.BeginChange(mayUseReserve: true);
        store.Writer.DeleteRange(transaction, MvccTreeId.BufferedVersions, default, endKey, isUnbounded: false);
        transaction.EndChange();
        return true;
    }
}
