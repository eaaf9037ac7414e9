using System.Text;
using RaftKv.Calls;

namespace RaftKv.Objects;

/// <summary>Finds the objects whose keys still hold data that their state may no longer have: commands, and chunks of abandoned snapshots.</summary>
internal static class UnerasedObjectFinder
{
    private const int EntriesPerPage = 64;

    /// <summary>Whether the store has any object.</summary>
    public static bool StoreHasAnyObject(StoreReader reader) => EnumerateObjectNames(reader).Any();

    /// <summary>Returns the names of the objects that have such keys from before a revision.</summary>
    public static List<string> FindUnerasedObjectNames(StoreReader reader, long revision) =>
        [.. EnumerateObjectNames(reader).Where(name => HasOldData(reader, name, revision))];

    private static IEnumerable<string> EnumerateObjectNames(StoreReader reader)
    {
        KeyRange allObjectKeys = KeyRange.Prefix(ObjectKeyLayout.RootPrefix);
        for (KeyRange remainingRange = allObjectKeys; reader.ReadPage(remainingRange, revision: 0, limit: 1, keysOnly: true)
            .Items is [var firstPair, ..];)
        {
            int nameLength = firstPair.Key.Span[allObjectKeys.Start.Length..].IndexOf((byte)'/');
            if (nameLength < 0)
            {
                remainingRange = remainingRange.RemainderAfter(firstPair.Key);
                continue;
            }
            yield return Encoding.UTF8.GetString(firstPair.Key.Span.Slice(allObjectKeys.Start.Length, nameLength));
            remainingRange = KeyRange.Between(
                KeyRange.Prefix(firstPair.Key[..(allObjectKeys.Start.Length + nameLength + 1)]).End!.Value, allObjectKeys.End!.Value);
        }
    }

    private static bool HasOldData(StoreReader reader, string name, long revision)
    {
        try
        {
            ObjectKeyLayout keyLayout = new(name);
            for (KeyRange remainingRange = keyLayout.EntryKeysUpTo(revision); reader.ReadPage(remainingRange, 0, EntriesPerPage, keysOnly: false)
                .Items is [.., var lastPair] page;)
            {
                if (page.Any(entry => entry.ModRevision < revision && !ObjectLogEntry.Decode(entry).IsCheckpoint))
                    return true;
                remainingRange = remainingRange.RemainderAfter(lastPair.Key);
            }
            return new StoredObjectReader(reader, keyLayout).ReadOrphanChunkRevision() is > 0 and var orphanRevision && orphanRevision < revision;
        }
        catch (Exception exception) when (exception is ArgumentException or InvalidDataException)
        {
            // An application has written these keys itself, so they are live data.
            return false;
        }
    }
}
