using System.Buffers.Binary;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Buffers a batch's puts, so that they can be applied in key order. Neighboring keys share pages, so each page is found, read and copied only once.
/// Only the writer uses this class.
/// </summary>
internal sealed class PutBuffer
{
    private const int PutBytesMax = 64 << 10;
    private const int BytesMax = 8 << 20;
    private const int BytesKept = 1 << 20;

    private readonly Comparison<Place> _order;
    private readonly BatchMemory _memory = new();
    private PendingPut[] _puts = new PendingPut[16];
    private Place[] _places = [];
    private int _length;
    private int _shared;       // the length of the prefix that all keys share
    private bool _ascends;     // whether the puts arrived in key order

    public PutBuffer() => _order = Compare;

    public int Count { get; private set; }

    public ref PendingPut this[int index] => ref _puts[index];

    public ReadOnlySpan<byte> Key(in PendingPut put) => _memory.Bytes.AsSpan(put.Start, put.KeyLength);

    public ReadOnlySpan<byte> Value(in PendingPut put) => _memory.Bytes.AsSpan(put.Start + put.KeyLength, put.ValueLength);

    /// <summary>Whether a put is small enough to buffer.</summary>
    public static bool MayWait(int keyLength, int valueLength) => (long)keyLength + valueLength <= PutBytesMax;

    /// <summary>Whether the buffer has room for another put.</summary>
    public bool HasRoom(int keyLength, int valueLength)
        => MayWait(keyLength, valueLength) && _length + keyLength + valueLength <= BytesMax;

    public void Add(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long lease, long revision, int order, in VersionOrigin origin = default)
    {
        Span<byte> bytes = _memory.Reserve(_length, key.Length + value.Length);
        if (Count == _puts.Length)
            Array.Resize(ref _puts, 2 * Count);
        key.CopyTo(bytes);
        value.CopyTo(bytes[key.Length..]);
        if (Count == 0)
        {
            _shared = key.Length;
            _ascends = true;
        }
        else
        {
            ReadOnlySpan<byte> before = Key(_puts[Count - 1]);
            _ascends = _ascends && before.SequenceCompareTo(key) <= 0;
            _shared = Math.Min(_shared, before.CommonPrefixLength(key));
        }
        _puts[Count++] = new PendingPut(_length, key.Length, value.Length, lease, revision, order, origin);
        _length += bytes.Length;
    }

    /// <summary>
    /// Returns the puts' indexes in key order. Puts to the same key stay in arrival order. The result is valid until the buffer changes.
    /// </summary>
    public ReadOnlySpan<Place> Sort()
    {
        if (_places.Length < Count)
            _places = new Place[_puts.Length];
        for (int i = 0; i < Count; i++)
            _places[i] = new Place(_ascends ? 0 : Head(Key(_puts[i])[_shared..]), i);
        Span<Place> places = _places.AsSpan(0, Count);
        if (_ascends)
            return places;
        places.Sort();
        // Puts with equal heads (see Head) usually have the same key, and are then already in order.
        for (int start = 0, end; start < places.Length; start = end)
        {
            bool isInOrder = true;
            for (end = start + 1; end < places.Length && places[end].Head == places[start].Head; end++)
                isInOrder = isInOrder && Compare(places[end - 1], places[end]) < 0;
            if (!isInOrder)
                places[start..end].Sort(_order);
        }
        return places;
    }

    /// <summary>Discards all puts, and releases the memory that only a very large batch needs.</summary>
    public void Clear()
    {
        Count = 0;
        _length = 0;
        _memory.Release();
        if (_puts.Length * PendingPut.Bytes > BytesKept)
        {
            _puts = new PendingPut[16];
            _places = [];
        }
    }

    // Returns a key's first eight bytes as a sortable number. They distinguish most keys, so the sort rarely reads the keys themselves.
    private static ulong Head(ReadOnlySpan<byte> rest)
    {
        if (rest.Length >= sizeof(ulong))
            return BinaryPrimitives.ReadUInt64BigEndian(rest);
        ulong head = 0;
        for (int i = 0; i < rest.Length; i++)
            head |= (ulong)rest[i] << (56 - 8 * i);
        return head;
    }

    private int Compare(Place left, Place right)
    {
        int order = Key(_puts[left.Index]).SequenceCompareTo(Key(_puts[right.Index]));
        return order != 0 ? order : left.Index - right.Index;
    }

    /// <summary>A put's entry in the sort.</summary>
    /// <param name="Head">The key's first bytes after the shared prefix, as a sortable number.</param>
    /// <param name="Index">Its index.</param>
    public readonly record struct Place(ulong Head, int Index) : IComparable<Place>
    {
        public int CompareTo(Place other) => Head == other.Head ? Index - other.Index : Head < other.Head ? -1 : 1;
    }
}
