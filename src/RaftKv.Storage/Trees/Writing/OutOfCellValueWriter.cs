using System.Buffers;
using RaftKv.Storage.Pages;
using RaftKv.Storage.Wal;

namespace RaftKv.Storage.Trees;

/// <summary>Decides how a value that does not fit its cell is stored: compressed or not, and in an overflow run or as fragments.</summary>
internal sealed class OutOfCellValueWriter(int pageSizeBytes, ValueFragmentWriter fragmentWriter)
{
    // Compression must save this share of a value. Less is not worth the time that every read spends on it.
    private const int CompressionSavingDivisor = 8;

    /// <summary>Receives the fragments instead of the tree writer, while a new store is bulk loaded. Otherwise null.</summary>
    public FragmentBulkLoader? FragmentLoader { get; set; }

    /// <summary>
    /// Stores a value compressed, as fragments, or both. Returns false and changes nothing if an uncompressed run suits the value best, or if the
    /// store's format has no other form.
    /// </summary>
    public bool TryCompressOrFragment(TreeTransaction transaction, ReadOnlySpan<byte> value, out OutOfCellValueReference packedReference)
    {
        packedReference = default;
        if (MetaPage.FormatVersionOf(transaction.MetaFields) < MetaPage.PackedValuesFormatVersion
            || value.Length > OutOfCellValueReference.CompressionInputBytesMax)
            return false;
        int compressedBytesMax = RandomDataDetector.LooksRandom(value) ? 0 : value.Length - (value.Length / CompressionSavingDivisor) - 1;
        byte[] buffer = ArrayPool<byte>.Shared.Rent(value.Length);
        try
        {
            int compressedLength = compressedBytesMax > 0 ? Lz4BlockCodec.Instance.Compress(value, buffer.AsSpan(0, compressedBytesMax)) : 0;
            if (compressedLength > 0)
                packedReference = Write(transaction, buffer.AsSpan(0, compressedLength)).WithUncompressedLength(value.Length);
            else if (!NearlyFillsWholePages(value.Length))
                packedReference = Write(transaction, value);
            return !packedReference.IsUncompressedOverflow;
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }

    /// <summary>Removes the fragments of the values that a transaction has freed.</summary>
    public void RemoveFreedFragments(TreeTransaction transaction)
    {
        List<OutOfCellValueReference> freedFragments = transaction.FreedFragments;
        if (freedFragments.Count == 0)
            return;
        freedFragments.Sort(static (left, right) => left.Location.CompareTo(right.Location));
        transaction.BeginChange(mayUseReserve: true);
        for (int first = 0, last = 0; last < freedFragments.Count; last++)
        {
            // Consecutive values are removed together, which drops their leaves without reading them.
            long endPosition = freedFragments[last].Location + freedFragments[last].StoredLength;
            if (last + 1 < freedFragments.Count && freedFragments[last + 1].Location == endPosition + ValueFragmentTree.UnusedPositionsBetweenValues)
                continue;
            fragmentWriter.Remove(transaction, freedFragments[first].Location, endPosition);
            first = last + 1;
        }
        freedFragments.Clear();
        transaction.EndChange();
    }

    private OutOfCellValueReference Write(TreeTransaction transaction, ReadOnlySpan<byte> storedBytes) => NearlyFillsWholePages(storedBytes.Length)
        ? OutOfCellValueReference.ForOverflow(transaction.WriteOverflow(storedBytes))
        : OutOfCellValueReference.ForFragments(
            FragmentLoader?.Append(storedBytes) ?? fragmentWriter.Append(transaction, storedBytes), storedBytes.Length);

    // Whether a run's last page would waste no more than the headers of fragments and their leaves do, about 3%.
    private bool NearlyFillsWholePages(int length) => (-length & (pageSizeBytes - 1)) <= length / OutOfCellValueReference.FragmentedValuePagesMax;
}
