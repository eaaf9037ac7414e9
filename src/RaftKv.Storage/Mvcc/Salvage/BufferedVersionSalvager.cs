using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Finds the buffered versions in a damaged file. If it cannot tell whether a key has a buffered version, the key is lost, because its leaf may be
/// stale.
/// </summary>
internal sealed class BufferedVersionSalvager(SalvageTreeWalker walker, MetaPage meta)
{
    /// <summary>Replaces a leaf's version with the key's buffered version, if it has one. Returns false if the key is lost.</summary>
    public bool TryResolveNewestVersion(ReadOnlySpan<byte> key, ref ReadOnlySpan<byte> versionBytes)
    {
        if (!TryLookUpOrReportLoss(meta.Trees[MvccTreeId.BufferedKeys].Root, key, key, out byte[]? generation)
            || (generation is null && !TryLookUpOrReportLoss(meta.Trees[MvccTreeId.OlderBufferedKeys].Root, key, key, out generation)))
            return false;
        if (generation is null)
            return true;
        if (!TryLookUpOrReportLoss(meta.Trees[MvccTreeId.BufferedVersions].Root, [.. generation, .. key], key, out byte[]? bufferedVersion))
            return false;
        Invariant.Check(bufferedVersion is not null);
        versionBytes = bufferedVersion;
        return true;
    }

    /// <summary>Copies the keys whose leaves are lost but whose buffered versions are readable.</summary>
    /// <param name="file">The damaged file.</param>
    /// <param name="meta">The checkpoint.</param>
    /// <param name="losses">The losses so far. Recovered keys are subtracted from them.</param>
    /// <param name="storeWriter">The copy, which has all other keys.</param>
    public static void RecoverLostKeys(PageFile file, MetaPage meta, List<StoreSalvageLoss> losses, SalvagedStoreWriter storeWriter)
    {
        // Discard this walk's losses, because they are already reported.
        var walker = new SalvageTreeWalker(file, []);
        var salvager = new BufferedVersionSalvager(walker, meta);
        walker.Walk(StoreSalvagePart.Keys, meta.Trees[MvccTreeId.BufferedKeys], RecoverLostKeys);
        walker.Walk(StoreSalvagePart.Keys, meta.Trees[MvccTreeId.OlderBufferedKeys], RecoverLostKeys);

        void RecoverLostKeys(ReadOnlySpan<byte> key, ReadOnlySpan<byte> generation, byte[]? overflowValue)
        {
            int lossIndex = FindLossIndex(losses, key);
            ReadOnlySpan<byte> versionBytes = default;
            if (lossIndex < 0 || storeWriter.HasKey(key) || !salvager.TryResolveNewestVersion(key, ref versionBytes))
                return;
            storeWriter.PutKey(key, versionBytes, null);
            losses[lossIndex] = losses[lossIndex] with { Entries = losses[lossIndex].Entries - 1 };
            if (losses[lossIndex].Entries == 0)
                losses.RemoveAt(lossIndex);
        }
    }

    private static int FindLossIndex(List<StoreSalvageLoss> losses, ReadOnlySpan<byte> key)
    {
        for (int i = 0; i < losses.Count; i++)
        {
            if (IsKeyInLostRange(losses[i], key))
                return i;
        }
        return -1;
    }

    private static bool IsKeyInLostRange(StoreSalvageLoss loss, ReadOnlySpan<byte> key)
        => loss.Part == StoreSalvagePart.Keys && key.SequenceCompareTo(loss.FirstKey.Span) >= 0
            && (loss.EndKey.IsEmpty || key.SequenceCompareTo(loss.EndKey.Span) < 0);

    // Looks up a key. Returns false if a page on the path is unreadable. The value is null if the tree does not contain the key.
    private bool TryLookUpOrReportLoss(PagePointer pointer, ReadOnlySpan<byte> key, ReadOnlySpan<byte> userKey, out byte[]? value)
    {
        if (walker.FindValueOrDamage(pointer, key, out value) is not var (page, reason))
            return true;
        walker.ReportLostKey(page, userKey, reason);
        return false;
    }
}
