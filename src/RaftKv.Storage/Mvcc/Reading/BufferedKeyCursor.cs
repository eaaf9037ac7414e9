using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Iterates in key order over the keys that have a buffered version, by merging the two trees that list them.</summary>
/// <param name="versionReader">The view to read.</param>
/// <param name="recentOnly">Whether to read only <see cref="MvccTreeId.BufferedKeys"/>.</param>
internal sealed class BufferedKeyCursor(VersionReader versionReader, bool recentOnly = false)
{
    private readonly SingleTreeCursor _recentCursor = new(versionReader, MvccTreeId.BufferedKeys);
    private readonly SingleTreeCursor _olderCursor = new(versionReader, MvccTreeId.OlderBufferedKeys);
    private SingleTreeCursor? _currentCursor;    // the cursor that has the current key; null after the last key
    private bool _isPositioned;

    public bool IsValid => _currentCursor is not null;

    /// <summary>The current key, copied into the cursor.</summary>
    public ReadOnlySpan<byte> Key => _currentCursor!.Key;

    /// <summary>The generation that contains the key's newest version, copied into the cursor.</summary>
    public ReadOnlySpan<byte> Generation => _currentCursor!.Generation;

    /// <summary>The current key's newest version. It is valid until the reader's access ends.</summary>
    public ReadOnlySpan<byte> NewestVersionBytes =>
        BufferedVersionLookup.GetFromGeneration(versionReader.PageReader, versionReader.Trees, Key, Generation);

    public void SeekAtLeast(ReadOnlySpan<byte> key)
    {
        _recentCursor.SeekAtLeast(key);
        if (!recentOnly)
            _olderCursor.SeekAtLeast(key);
        SelectCursorWithSmallerKey();
    }

    /// <summary>Moves to the next key in a new access, because the versions of one leaf's keys may lie in hundreds of pages.</summary>
    public void MoveNext()
    {
        versionReader.PageReader.Pin();
        _currentCursor!.MoveNext();
        SelectCursorWithSmallerKey();
    }

    /// <summary>Advances to a key, and returns whether the key has a buffered version. Successive calls must pass ascending keys.</summary>
    public bool TryAdvanceToKey(ReadOnlySpan<byte> key)
    {
        if (!_isPositioned)
            SeekAtLeast(key);
        _isPositioned = true;
        while (_currentCursor is not null)
        {
            int comparison = Key.SequenceCompareTo(key);
            if (comparison >= 0)
                return comparison == 0;
            MoveNext();
        }
        return false;
    }

    // Selects the cursor with the smaller key. If both have the same key, the entry in BufferedKeys is newer and wins.
    private void SelectCursorWithSmallerKey()
    {
        int comparison = !_olderCursor.IsValid ? -1 : !_recentCursor.IsValid ? 1 : _recentCursor.Key.SequenceCompareTo(_olderCursor.Key);
        if (comparison == 0)
            _olderCursor.MoveNext();
        _currentCursor = comparison <= 0 ? _recentCursor : _olderCursor;
        _currentCursor = _currentCursor.IsValid ? _currentCursor : null;
    }

    private sealed class SingleTreeCursor(VersionReader versionReader, int treeId)
    {
        private readonly TreeCursor _cursor = new(versionReader.PageReader, versionReader.Trees[treeId].Root);
        private readonly byte[] _generation = new byte[BufferedVersionLookup.GenerationPrefixBytes];
        private byte[] _key = [];
        private int _keyLength;

        public bool IsValid { get; private set; }

        public ReadOnlySpan<byte> Key => _key.AsSpan(0, _keyLength);

        public ReadOnlySpan<byte> Generation => _generation;

        public void SeekAtLeast(ReadOnlySpan<byte> key) => LoadCurrent(_cursor.SeekAtLeast(key));

        public void MoveNext() => LoadCurrent(_cursor.MoveNext());

        private void LoadCurrent(bool hasEntry)
        {
            IsValid = hasEntry;
            if (!hasEntry)
                return;
            _keyLength = _cursor.CopyKey(ScratchBuffer.EnsureCapacity(ref _key, _cursor.KeyLength));
            _cursor.Value.CopyTo(_generation);
        }
    }
}
