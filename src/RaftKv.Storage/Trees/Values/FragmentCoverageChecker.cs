namespace RaftKv.Storage.Trees;

/// <summary>Verifies in constant memory that references and fragments cover the same positions, each exactly once.</summary>
/// <remarks>
/// A range counts as the hash of its end minus the hash of its start. The fragments of a value therefore add up to the value's range, wherever it is
/// cut.
/// </remarks>
internal sealed class FragmentCoverageChecker
{
    private ulong _hashDifference;

    public long StoredBytes { get; private set; }

    public long ReferencedBytes { get; private set; }

    public bool FragmentsMatchReferences => _hashDifference == 0 && StoredBytes == ReferencedBytes;

    public void AddFragment(long position, int length)
    {
        _hashDifference += Hash(position + length) - Hash(position);
        StoredBytes += length;
    }

    public void AddReference(long position, int length)
    {
        _hashDifference -= Hash(position + length) - Hash(position);
        ReferencedBytes += length;
    }

    // Any well-mixing function that is not linear will do.
    private static ulong Hash(long position)
    {
        ulong high = Math.BigMul((ulong)position + 1, 0x9E3779B97F4A7C15, out ulong low);
        return Math.BigMul(high ^ low, 0xD6E8FEB86659FD93, out low) ^ low;
    }
}
