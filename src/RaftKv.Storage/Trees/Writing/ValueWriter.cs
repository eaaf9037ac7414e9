using System.Buffers;
using RaftKv.Storage.Pages;
using RaftKv.Storage.Wal;

namespace RaftKv.Storage.Trees;

/// <summary>Decides how a value that does not fit its cell is stored: compressed or not, and in an overflow run or as fragments.</summary>
internal sealed class ValueWriter(int pageSizeBytes, FragmentWriter fragments)
{
    // Compression must save this share of a value. Less is not worth the time that every read spends on it.
    private const int RequiredSavingDivisor = 8;

    /// <summary>Receives the fragments instead of the tree writer, while a new store is bulk loaded. Otherwise null.</summary>
    public FragmentBulkLoader? Loader { get; set; }

    /// <summary>
    /// Stores a value compressed, as fragments, or both. Returns false and changes nothing if an uncompressed run suits the value best, or if the
    /// store's format has no other form.
    /// </summary>
    public bool TryPack(TreeTransaction transaction, ReadOnlySpan<byte> value, out ValueReference packed)
    {
        packed = default;
        if (MetaPage.VersionOf(transaction.MetaFields) < MetaPage.PackedValuesVersion || value.Length > ValueReference.CompressionInputBytesMax)
            return false;
        int blockBytesMax = RandomDataDetector.LooksRandom(value) ? 0 : value.Length - (value.Length / RequiredSavingDivisor) - 1;
        byte[] buffer = ArrayPool<byte>.Shared.Rent(value.Length);
        try
        {
            int length = blockBytesMax > 0 ? Lz4BlockCodec.Instance.Compress(value, buffer.AsSpan(0, blockBytesMax)) : 0;
            if (length > 0)
                packed = Write(transaction, buffer.AsSpan(0, length)).WithUncompressedLength(value.Length);
            else if (!NearlyFillsWholePages(value.Length))
                packed = Write(transaction, value);
            return !packed.IsUncompressedOverflow;
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }

    /// <summary>Removes the fragments of the values that a transaction has freed.</summary>
    public void RemoveFreedFragments(TreeTransaction transaction)
    {
        List<ValueReference> freed = transaction.FreedFragments;
        if (freed.Count == 0)
            return;
        freed.Sort(static (left, right) => left.Location.CompareTo(right.Location));
        transaction.BeginChange(usesReserve: true);
        for (int first = 0, last = 0; last < freed.Count; last++)
        {
            // Consecutive values are removed together, which drops their leaves without reading them.
            long end = freed[last].Location + freed[last].StoredLength;
            if (last + 1 < freed.Count && freed[last + 1].Location == end + ValueFragmentTree.GapBetweenValues)
                continue;
            fragments.Remove(transaction, freed[first].Location, end);
            first = last + 1;
        }
        freed.Clear();
        transaction.EndChange();
    }

    private ValueReference Write(TreeTransaction transaction, ReadOnlySpan<byte> stored) => NearlyFillsWholePages(stored.Length)
        ? ValueReference.ForOverflow(transaction.WriteOverflow(stored))
        : ValueReference.ForFragments(Loader?.Append(stored) ?? fragments.Append(transaction, stored), stored.Length);

    // Whether a run's last page would waste no more than the headers of fragments and their leaves do, about 3%.
    private bool NearlyFillsWholePages(int length) => (-length & (pageSizeBytes - 1)) <= length / ValueReference.FragmentPagesMax;
}
