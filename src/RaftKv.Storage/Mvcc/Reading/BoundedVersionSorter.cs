using System.Runtime.InteropServices;

namespace RaftKv.Storage.Mvcc;

/// <summary>Collects versions in any order, and keeps the earliest ones that fit a memory limit.</summary>
/// <remarks>Keys and versions share one array, because an object for each would make the garbage collector the main cost of a sort.</remarks>
internal sealed class BoundedVersionSorter(long bytesMax)
{
    private const int EntryBytes = 32;
    private const int RetainedValueBytesMax = 64;

    // Both arrays grow by doubling, so only half of the limit is filled.
    private readonly long _usedBytesMax = Math.Min(bytesMax, Array.MaxLength) / 2;
    private readonly List<Entry> _entries = [];
    private byte[] _keyAndVersionBuffer = [];
    private int _usedBytes;
    private (long Revision, int SubRevision)? _cutoffPosition;

    /// <summary>Whether later versions were dropped since <see cref="Clear"/>.</summary>
    public bool HasDroppedVersions => _cutoffPosition is not null;

    /// <summary>The versions. They are valid until the next change.</summary>
    public ReadOnlySpan<Entry> Entries => CollectionsMarshal.AsSpan(_entries);

    public void Clear()
    {
        _entries.Clear();
        (_usedBytes, _cutoffPosition) = (0, null);
    }

    public void Add(ReadOnlySpan<byte> key, in VersionRecord version)
    {
        if (_cutoffPosition is { } cutoff && version.Position.CompareTo(cutoff) > 0)
            return;
        int neededBytes = _usedBytes + key.Length + VersionRecord.HeaderBytesMax + RetainedValueBytesMax;
        if (neededBytes > _keyAndVersionBuffer.Length)
            Array.Resize(ref _keyAndVersionBuffer, (int)Math.Max(neededBytes, Math.Min(2L * _keyAndVersionBuffer.Length, _usedBytesMax)));
        key.CopyTo(_keyAndVersionBuffer.AsSpan(_usedBytes));
        int versionLength = version.Value.Length > RetainedValueBytesMax ? 0 : version.Write(_keyAndVersionBuffer.AsSpan(_usedBytes + key.Length));
        _entries.Add(new Entry(version.ModRevision, version.SubRevision, _usedBytes, key.Length, versionLength, version.IsValueOverflow));
        _usedBytes += key.Length + versionLength;
        if (_usedBytes + ((long)_entries.Count * EntryBytes) > _usedBytesMax && _entries.Count > 1)
            DropLaterHalf();
    }

    /// <summary>Puts <see cref="Entries"/> in revision order.</summary>
    public void SortByRevision() => CollectionsMarshal.AsSpan(_entries).Sort();

    public ReadOnlySpan<byte> KeyOf(Entry entry) => _keyAndVersionBuffer.AsSpan(entry.Offset, entry.KeyLength);

    /// <summary>Returns the encoded version. It is empty if the value was too long to keep, so that the version must be looked up again.</summary>
    public ReadOnlySpan<byte> EncodedVersionOf(Entry entry) => _keyAndVersionBuffer.AsSpan(entry.Offset + entry.KeyLength, entry.VersionLength);

    private void DropLaterHalf()
    {
        SortByRevision();
        _cutoffPosition = _entries[(_entries.Count / 2) - 1].Position;
        CollectionsMarshal.SetCount(_entries, _entries.Count / 2);
        Span<Entry> remainingEntries = CollectionsMarshal.AsSpan(_entries);
        remainingEntries.Sort(static (left, right) => left.Offset.CompareTo(right.Offset));
        _usedBytes = 0;
        foreach (ref Entry entry in remainingEntries)
        {
            _keyAndVersionBuffer.AsSpan(entry.Offset, entry.KeyLength + entry.VersionLength).CopyTo(_keyAndVersionBuffer.AsSpan(_usedBytes));
            entry = entry with { Offset = _usedBytes };
            _usedBytes += entry.KeyLength + entry.VersionLength;
        }
    }

    public readonly record struct Entry(long Revision, int SubRevision, int Offset, int KeyLength, int VersionLength, bool IsOverflow)
        : IComparable<Entry>
    {
        public (long Revision, int SubRevision) Position => (Revision, SubRevision);

        public int CompareTo(Entry other) =>
            Revision == other.Revision ? SubRevision.CompareTo(other.SubRevision) : Revision.CompareTo(other.Revision);
    }
}
