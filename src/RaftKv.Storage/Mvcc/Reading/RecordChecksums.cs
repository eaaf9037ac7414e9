using System.Numerics;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Computes the checksum of records in revision order, from per-record checksums that are added in any order. Only the checksums need sorting.
/// </summary>
/// <remarks>
/// If the checksums exceed the memory limit, those of the latest revisions are dropped, and the caller must add all records again in another pass.
/// Combining works because CRC-32C is linear: the checksum of A then B is A's checksum, extended by as many zero bytes as B has, XOR B's checksum.
/// </remarks>
internal sealed class RecordChecksums(long recordsMax)
{
    private readonly List<Sum> _sums = [];
    private (long Revision, int Order) _lastAppended = (long.MinValue, 0);
    private (long Revision, int Order) _end = (long.MaxValue, 0);

    // A record's checksum. It implements IComparable, which sorts twice as fast as a separate comparer.
    private readonly record struct Sum(long Revision, int Order, int Length, uint Checksum) : IComparable<Sum>
    {
        public (long Revision, int Order) Position => (Revision, Order);

        public int CompareTo(Sum other) => Revision != other.Revision ? Revision.CompareTo(other.Revision) : Order.CompareTo(other.Order);
    }

    /// <summary>Whether a record's revision and order fall within this pass.</summary>
    public bool IsInPass((long Revision, int Order) position) => position.CompareTo(_lastAppended) > 0 && position.CompareTo(_end) <= 0;

    /// <summary>Adds a record. Duplicates are ignored.</summary>
    /// <param name="position">The record's revision and order.</param>
    /// <param name="length">The record's length in bytes.</param>
    /// <param name="checksum">The record's CRC-32C.</param>
    public void Add((long Revision, int Order) position, int length, uint checksum)
    {
        if (!IsInPass(position))
            return;
        _sums.Add(new Sum(position.Revision, position.Order, length, checksum));
        if (_sums.Count < recordsMax)
            return;
        _sums.Sort();
        _sums.RemoveRange((_sums.Count + 1) / 2, _sums.Count / 2);
        _end = _sums[^1].Position;
    }

    /// <summary>Extends a checksum with the records of this pass.</summary>
    /// <param name="checksum">The checksum of all earlier data.</param>
    /// <returns>True if records were dropped, so that another pass is needed.</returns>
    public bool Append(ref uint checksum)
    {
        _sums.Sort();
        foreach (Sum sum in _sums)
        {
            if (sum.Position == _lastAppended)
                continue;
            checksum = ExtendWithZeros(checksum, sum.Length) ^ sum.Checksum;
            _lastAppended = sum.Position;
        }
        _sums.Clear();
        bool more = _end.Revision != long.MaxValue;
        _end = (long.MaxValue, 0);
        return more;
    }

    private static uint ExtendWithZeros(uint checksum, int bytes)
    {
        for (; bytes >= sizeof(ulong); bytes -= sizeof(ulong))
            checksum = BitOperations.Crc32C(checksum, 0UL);
        for (; bytes > 0; bytes--)
            checksum = BitOperations.Crc32C(checksum, (byte)0);
        return checksum;
    }
}
