using System.Numerics;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Computes the checksum of records in revision order, from per-record checksums that are added in any order. Only the checksums need sorting.
/// </summary>
/// <remarks>
/// If the checksums exceed the memory limit, those of the latest revisions are dropped, and the caller must add all records again in another pass.
/// Combining works because CRC-32C is linear: the checksum of A then B is A's checksum, extended by as many zero bytes as B has, XOR B's checksum.
/// </remarks>
internal sealed class OrderedChecksumCombiner(long recordsMax)
{
    private readonly List<RecordChecksum> _checksums = [];
    private (long Revision, int SubRevision) _lastAppendedPosition = (long.MinValue, 0);
    private (long Revision, int SubRevision) _cutoffPosition = (long.MaxValue, 0);

    // A record's checksum. It implements IComparable, which sorts twice as fast as a separate comparer.
    private readonly record struct RecordChecksum(long Revision, int SubRevision, int Length, uint Checksum) : IComparable<RecordChecksum>
    {
        public (long Revision, int SubRevision) Position => (Revision, SubRevision);

        public int CompareTo(RecordChecksum other) =>
            Revision != other.Revision ? Revision.CompareTo(other.Revision) : SubRevision.CompareTo(other.SubRevision);
    }

    /// <summary>Whether a record's revision and order fall within this pass.</summary>
    public bool IsInCurrentPass((long Revision, int SubRevision) position) =>
        position.CompareTo(_lastAppendedPosition) > 0 && position.CompareTo(_cutoffPosition) <= 0;

    /// <summary>Adds a record. Duplicates are ignored.</summary>
    /// <param name="position">The record's revision and order.</param>
    /// <param name="length">The record's length in bytes.</param>
    /// <param name="checksum">The record's CRC-32C.</param>
    public void Add((long Revision, int SubRevision) position, int length, uint checksum)
    {
        if (!IsInCurrentPass(position))
            return;
        _checksums.Add(new RecordChecksum(position.Revision, position.SubRevision, length, checksum));
        if (_checksums.Count < recordsMax)
            return;
        _checksums.Sort();
        _checksums.RemoveRange((_checksums.Count + 1) / 2, _checksums.Count / 2);
        _cutoffPosition = _checksums[^1].Position;
    }

    /// <summary>Extends a checksum with the records of this pass.</summary>
    /// <param name="checksum">The checksum of all earlier data.</param>
    /// <returns>True if records were dropped, so that another pass is needed.</returns>
    public bool AppendPassToChecksum(ref uint checksum)
    {
        _checksums.Sort();
        foreach (RecordChecksum entry in _checksums)
        {
            if (entry.Position == _lastAppendedPosition)
                continue;
            checksum = Append(checksum, entry.Length, entry.Checksum);
            _lastAppendedPosition = entry.Position;
        }
        _checksums.Clear();
        bool needsAnotherPass = _cutoffPosition.Revision != long.MaxValue;
        _cutoffPosition = (long.MaxValue, 0);
        return needsAnotherPass;
    }

    /// <summary>Extends the checksum of all earlier data with that of the next record.</summary>
    public static uint Append(uint checksum, int recordLength, uint recordChecksum) => ExtendWithZeros(checksum, recordLength) ^ recordChecksum;

    private static uint ExtendWithZeros(uint checksum, int bytes)
    {
        for (; bytes >= sizeof(ulong); bytes -= sizeof(ulong))
            checksum = BitOperations.Crc32C(checksum, 0UL);
        for (; bytes > 0; bytes--)
            checksum = BitOperations.Crc32C(checksum, (byte)0);
        return checksum;
    }
}
