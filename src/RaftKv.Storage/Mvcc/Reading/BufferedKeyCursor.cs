using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Iterates in key order over the keys that have a waiting version, by merging the two trees that list them.</summary>
/// <param name="versions">The view to read.</param>
/// <param name="lateOnly">Whether to read only <see cref="MvccTree.WaitingKeys"/>.</param>
internal sealed class BufferedKeyCursor(VersionReader versions, bool lateOnly = false)
{
    private readonly Side _late = new(versions, MvccTree.WaitingKeys);
    private readonly Side _early = new(versions, MvccTree.EarlyWaitingKeys);
    private Side? _side;    // the cursor that has the current key; null after the last key
    private bool _hasBegun;

    public bool IsValid => _side is not null;

    /// <summary>The current key, copied into the cursor.</summary>
    public ReadOnlySpan<byte> Key => _side!.Key;

    /// <summary>The generation that contains the key's newest version, copied into the cursor.</summary>
    public ReadOnlySpan<byte> Generation => _side!.Generation;

    /// <summary>The current key's newest version. It is valid until the reader's access ends.</summary>
    public ReadOnlySpan<byte> Version => BufferedVersion.Get(versions.Reader, versions.Trees, Key, Generation);

    public void SeekAtLeast(ReadOnlySpan<byte> key)
    {
        _late.SeekAtLeast(key);
        if (!lateOnly)
            _early.SeekAtLeast(key);
        Choose();
    }

    public void MoveNext()
    {
        _side!.MoveNext();
        Choose();
    }

    /// <summary>Advances to a key, and returns whether the key has a waiting version. Successive calls must pass ascending keys.</summary>
    public bool Has(ReadOnlySpan<byte> key)
    {
        if (!_hasBegun)
            SeekAtLeast(key);
        _hasBegun = true;
        while (_side is not null)
        {
            int order = Key.SequenceCompareTo(key);
            if (order >= 0)
                return order == 0;
            MoveNext();
        }
        return false;
    }

    // Selects the cursor with the smaller key. If both have the same key, the entry in WaitingKeys is newer and wins.
    private void Choose()
    {
        int order = !_early.IsValid ? -1 : !_late.IsValid ? 1 : _late.Key.SequenceCompareTo(_early.Key);
        if (order == 0)
            _early.MoveNext();
        _side = order <= 0 ? _late : _early;
        _side = _side.IsValid ? _side : null;
    }

    private sealed class Side(VersionReader versions, int tree)
    {
        private readonly TreeCursor _cursor = new(versions.Reader, versions.Trees[tree].Root);
        private readonly byte[] _generation = new byte[BufferedVersion.GenerationBytes];
        private byte[] _key = [];
        private int _keyLength;

        public bool IsValid { get; private set; }

        public ReadOnlySpan<byte> Key => _key.AsSpan(0, _keyLength);

        public ReadOnlySpan<byte> Generation => _generation;

        public void SeekAtLeast(ReadOnlySpan<byte> key) => Take(_cursor.SeekAtLeast(key));

        public void MoveNext() => Take(_cursor.MoveNext());

        private void Take(bool found)
        {
            IsValid = found;
            if (!found)
                return;
            _keyLength = _cursor.CopyKey(Scratch.Reserve(ref _key, _cursor.KeyLength));
            _cursor.Value.CopyTo(_generation);
        }
    }
}
