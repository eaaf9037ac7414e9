using System.Numerics;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// The checksum of records in the order of their places, from checksums that were taken in any order. So nothing but the sums has to be sorted.
/// </summary>
/// <remarks>
/// Memory has an end: what does not fit is left out, the last places first, and the records have to be added once more. CRC-32C is linear, so the
/// sum of two parts is the first part's, moved past as many zeros as the second has bytes, and the second's.
/// </remarks>
internal sealed class RecordSums(long recordsMax)
{
    private readonly List<Sum> _sums = [];
    private (long Revision, int Order) _done = (long.MinValue, 0);
    private (long Revision, int Order) _end = (long.MaxValue, 0);

    // Compares itself, which sorts twice as fast as a comparison from outside.
    private readonly record struct Sum(long Revision, int Order, int Length, uint Checksum) : IComparable<Sum>
    {
        public (long Revision, int Order) Place => (Revision, Order);

        public int CompareTo(Sum other) => Revision != other.Revision ? Revision.CompareTo(other.Revision) : Order.CompareTo(other.Order);
    }

    /// <summary>Whether a record at a place may count in this pass.</summary>
    public bool Takes((long Revision, int Order) place) => place.CompareTo(_done) > 0 && place.CompareTo(_end) <= 0;

    /// <summary>Adds a record; one that was there already changes nothing.</summary>
    /// <param name="place">Its place.</param>
    /// <param name="length">Its bytes.</param>
    /// <param name="checksum">Their CRC-32C.</param>
    public void Add((long Revision, int Order) place, int length, uint checksum)
    {
        if (!Takes(place))
            return;
        _sums.Add(new Sum(place.Revision, place.Order, length, checksum));
        if (_sums.Count < recordsMax)
            return;
        _sums.Sort();
        _sums.RemoveRange((_sums.Count + 1) / 2, _sums.Count / 2);
        _end = _sums[^1].Place;
    }

    /// <summary>Moves a checksum past the records that were added.</summary>
    /// <param name="checksum">The sum of all that is before them.</param>
    /// <returns>Whether some were left out: then all are to be added again.</returns>
    public bool Append(ref uint checksum)
    {
        _sums.Sort();
        foreach (Sum sum in _sums)
        {
            if (sum.Place == _done)
                continue;
            checksum = PastZeros(checksum, sum.Length) ^ sum.Checksum;
            _done = sum.Place;
        }
        _sums.Clear();
        bool more = _end.Revision != long.MaxValue;
        _end = (long.MaxValue, 0);
        return more;
    }

    private static uint PastZeros(uint checksum, int bytes)
    {
        for (; bytes >= sizeof(ulong); bytes -= sizeof(ulong))
            checksum = BitOperations.Crc32C(checksum, 0UL);
        for (; bytes > 0; bytes--)
            checksum = BitOperations.Crc32C(checksum, (byte)0);
        return checksum;
    }
}
