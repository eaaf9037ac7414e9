using System.Buffers.Binary;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Buffers a batch's puts, so that they can be applied in key order. Neighboring keys share pages, so each page is found, read and copied only once.
/// Only the writer uses this class.
/// </summary>
internal sealed class PutBuffer
{
    private const int SinglePutBytesMax = 64 << 10;
    private const int BytesMax = 8 << 20;
    private const int RetainedBytesMax = 1 << 20;

    private readonly Comparison<SortEntry> _comparison;
    private readonly GrowableBatchBuffer _buffer = new();
    private PendingPut[] _puts = new PendingPut[16];
    private SortEntry[] _sortEntries = [];
    private int _usedBytes;
    private int _commonKeyPrefixLength;       // the length of the prefix that all keys share
    private bool _isSorted;     // whether the puts arrived in key order

    public PutBuffer() => _comparison = Compare;

    public int Count { get; private set; }

    public ref PendingPut this[int index] => ref _puts[index];

    public ReadOnlySpan<byte> KeyOf(in PendingPut put) => _buffer.Bytes.AsSpan(put.KeyOffset, put.KeyLength);

    public ReadOnlySpan<byte> ValueOf(in PendingPut put) => _buffer.Bytes.AsSpan(put.KeyOffset + put.KeyLength, put.ValueLength);

    /// <summary>Whether a put is small enough to buffer.</summary>
    public static bool IsSmallEnoughToBuffer(int keyLength, int valueLength) => (long)keyLength + valueLength <= SinglePutBytesMax;

    /// <summary>Whether the buffer has room for another put.</summary>
    public bool HasRoom(int keyLength, int valueLength)
        => IsSmallEnoughToBuffer(keyLength, valueLength) && _usedBytes + keyLength + valueLength <= BytesMax;

    public void Add(
        ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long leaseId, long revision, int subRevision,
        in InitialKeyMetadata initialMetadata = default)
    {
        Span<byte> bytes = _buffer.Reserve(_usedBytes, key.Length + value.Length);
        if (Count == _puts.Length)
            Array.Resize(ref _puts, 2 * Count);
        key.CopyTo(bytes);
        value.CopyTo(bytes[key.Length..]);
        if (Count == 0)
        {
            _commonKeyPrefixLength = key.Length;
            _isSorted = true;
        }
        else
        {
            ReadOnlySpan<byte> previousKey = KeyOf(_puts[Count - 1]);
            _isSorted = _isSorted && previousKey.SequenceCompareTo(key) <= 0;
            _commonKeyPrefixLength = Math.Min(_commonKeyPrefixLength, previousKey.CommonPrefixLength(key));
        }
        _puts[Count++] = new PendingPut(_usedBytes, key.Length, value.Length, leaseId, revision, subRevision, initialMetadata);
        _usedBytes += bytes.Length;
    }

    /// <summary>
    /// Returns the puts' indexes in key order. Puts to the same key stay in arrival order. The result is valid until the buffer changes.
    /// </summary>
    public ReadOnlySpan<SortEntry> SortByKey()
    {
        if (_sortEntries.Length < Count)
            _sortEntries = new SortEntry[_puts.Length];
        for (int i = 0; i < Count; i++)
            _sortEntries[i] = new SortEntry(_isSorted ? 0 : SortPrefix(KeyOf(_puts[i])[_commonKeyPrefixLength..]), i);
        Span<SortEntry> entries = _sortEntries.AsSpan(0, Count);
        if (_isSorted)
            return entries;
        entries.Sort();
        // Puts with an equal SortPrefix usually have the same key, and are then already in order.
        for (int start = 0, end; start < entries.Length; start = end)
        {
            bool isInOrder = true;
            for (end = start + 1; end < entries.Length && entries[end].SortPrefix == entries[start].SortPrefix; end++)
                isInOrder = isInOrder && Compare(entries[end - 1], entries[end]) < 0;
            if (!isInOrder)
                entries[start..end].Sort(_comparison);
        }
        return entries;
    }

    /// <summary>Discards all puts, and releases the memory that only a very large batch needs.</summary>
    public void Clear()
    {
        Count = 0;
        _usedBytes = 0;
        _buffer.ResetToSmallBuffer();
        if (_puts.Length * PendingPut.SizeBytes > RetainedBytesMax)
        {
            _puts = new PendingPut[16];
            _sortEntries = [];
        }
    }

    // Returns a key's first eight bytes as a sortable number. They distinguish most keys, so the sort rarely reads the keys themselves.
    private static ulong SortPrefix(ReadOnlySpan<byte> keySuffix)
    {
        if (keySuffix.Length >= sizeof(ulong))
            return BinaryPrimitives.ReadUInt64BigEndian(keySuffix);
        ulong sortPrefix = 0;
        for (int i = 0; i < keySuffix.Length; i++)
            sortPrefix |= (ulong)keySuffix[i] << (56 - 8 * i);
        return sortPrefix;
    }

    private int Compare(SortEntry left, SortEntry right)
    {
        int comparison = KeyOf(_puts[left.Index]).SequenceCompareTo(KeyOf(_puts[right.Index]));
        return comparison != 0 ? comparison : left.Index - right.Index;
    }

    /// <summary>A put's entry in the sort.</summary>
    /// <param name="SortPrefix">The key's first bytes after the shared prefix, as a sortable number.</param>
    /// <param name="Index">Its index.</param>
    public readonly record struct SortEntry(ulong SortPrefix, int Index) : IComparable<SortEntry>
    {
        public int CompareTo(SortEntry other) => SortPrefix == other.SortPrefix ? Index - other.Index : SortPrefix < other.SortPrefix ? -1 : 1;
    }
}
