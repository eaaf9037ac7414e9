using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Validates the entries of a dump before they are stored, because the store's readers trust their cells.</summary>
internal static class DumpEntryRules
{
    private const int VersionNumbers = 5;
    private const int NumberBytesMax = 10;

    /// <param name="entry">The entry.</param>
    /// <param name="carriesVersion">Whether the entry is a change that carries the version that it replaced.</param>
    public static bool IsValid(in DumpEntry entry, out bool carriesVersion)
    {
        carriesVersion = false;
        bool isEmpty = entry.Head.IsEmpty && entry.Value.IsEmpty;
        return entry.Key.Length is > 0 and <= TreeLimits.KeyBytesMax && entry.Tree switch
        {
            MvccTree.Keys => entry.Key.Length <= MvccStore.KeyBytesMax && IsVersionHeader(entry.Head),
            MvccTree.History => HistoryKey.IsValid(entry.Key) && (isEmpty || IsVersionHeader(entry.Head)),
            MvccTree.Revisions => entry.Key.Length == HistoryKey.SuffixBytes && IsChange(entry, out carriesVersion),
            MvccTree.Leases => entry.Key.Length > LeaseIndex.LeaseBytes && isEmpty,
            _ => entry.Head.IsEmpty,
        };
    }

    /// <summary>The room for an entry's head and value in its cell. A key's version must also fit the history tree, where it may move.</summary>
    public static int CellBytesMax(in DumpEntry entry, int pageSizeBytes)
    {
        int capacity = TreeLimits.InlineValueBytesMax(pageSizeBytes, entry.Key.Length);
        int historyCapacity = TreeLimits.InlineValueBytesMax(pageSizeBytes, HistoryKey.Length(entry.Key.Length));
        return entry.Tree == MvccTree.Keys ? Math.Min(capacity, historyCapacity) : capacity;
    }

    private static bool IsChange(in DumpEntry entry, out bool carriesVersion)
    {
        carriesVersion = false;
        if (!RevisionEntry.IsWellFormed(entry.Head))
            return false;
        RevisionEntry change = RevisionEntry.Parse(entry.Head, isRun: false);
        if (!change.IsCarrying)
            return entry.Head.Length == 1 && entry.Value.Length is > 0 and <= MvccStore.KeyBytesMax;
        carriesVersion = change.HasReplaced;
        return carriesVersion ? IsVersionHeader(change.ReplacedBytes) : entry.Value.IsEmpty;
    }

    private static bool IsVersionHeader(ReadOnlySpan<byte> head)
    {
        for (int number = 0; number < VersionNumbers; number++)
        {
            int last = head.IndexOfAnyInRange((byte)0, (byte)0x7F);
            if (last is < 0 or >= NumberBytesMax)
                return false;
            head = head[(last + 1)..];
        }
        return head.IsEmpty;
    }
}
