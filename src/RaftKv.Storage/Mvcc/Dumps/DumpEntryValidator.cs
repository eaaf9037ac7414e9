using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Validates the entries of a dump before they are stored, because the store's readers trust their cells.</summary>
internal static class DumpEntryValidator
{
    private const int VersionHeaderVarintCount = 5;
    private const int VarintBytesMax = 10;

    /// <param name="entry">The entry.</param>
    /// <param name="embedsPreviousVersion">Whether the entry is a change that carries the version that it replaced.</param>
    public static bool IsValid(in DumpEntry entry, out bool embedsPreviousVersion)
    {
        embedsPreviousVersion = false;
        bool isCellEmpty = entry.ValueHeader.IsEmpty && entry.Value.IsEmpty;
        return entry.Key.Length is > 0 and <= TreeLimits.KeyBytesMax && entry.TreeId switch
        {
            MvccTreeId.Keys => entry.Key.Length <= MvccStore.KeyBytesMax && IsVersionHeader(entry.ValueHeader),
            MvccTreeId.History => HistoryKeyCodec.IsValid(entry.Key) && (isCellEmpty || IsVersionHeader(entry.ValueHeader)),
            MvccTreeId.Revisions => entry.Key.Length == HistoryKeyCodec.RevisionSuffixBytes && IsValidChange(entry, out embedsPreviousVersion),
            MvccTreeId.Leases => entry.Key.Length > LeaseIndex.LeaseIdBytes && isCellEmpty,
            _ => entry.ValueHeader.IsEmpty,
        };
    }

    /// <summary>The room for an entry's head and value in its cell. A key's version must also fit the history tree, where it may move.</summary>
    public static int CellBytesMax(in DumpEntry entry, int pageSizeBytes)
    {
        int capacity = TreeLimits.InlineValueBytesMax(pageSizeBytes, entry.Key.Length);
        int historyCapacity = TreeLimits.InlineValueBytesMax(pageSizeBytes, HistoryKeyCodec.EncodedLength(entry.Key.Length));
        return entry.TreeId == MvccTreeId.Keys ? Math.Min(capacity, historyCapacity) : capacity;
    }

    private static bool IsValidChange(in DumpEntry entry, out bool embedsPreviousVersion)
    {
        embedsPreviousVersion = false;
        if (!RevisionsTreeEntry.IsWellFormed(entry.ValueHeader))
            return false;
        RevisionsTreeEntry change = RevisionsTreeEntry.Parse(entry.ValueHeader, isOverflow: false);
        if (!change.UsesEmbeddingFormat)
            return entry.ValueHeader.Length == 1 && entry.Value.Length is > 0 and <= MvccStore.KeyBytesMax;
        embedsPreviousVersion = change.HasPreviousVersion;
        return embedsPreviousVersion ? IsVersionHeader(change.PreviousVersionBytes) : entry.Value.IsEmpty;
    }

    private static bool IsVersionHeader(ReadOnlySpan<byte> header)
    {
        for (int varintIndex = 0; varintIndex < VersionHeaderVarintCount; varintIndex++)
        {
            int lastByteIndex = header.IndexOfAnyInRange((byte)0, (byte)0x7F);
            if (lastByteIndex is < 0 or >= VarintBytesMax)
                return false;
            header = header[(lastByteIndex + 1)..];
        }
        return header.IsEmpty;
    }
}
