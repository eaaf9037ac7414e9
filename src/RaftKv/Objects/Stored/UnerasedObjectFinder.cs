using System.Text;
using RaftKv.Calls;

namespace RaftKv.Objects;

/// <summary>Finds the objects whose keys still hold data that their state may no longer have: commands, and chunks of abandoned snapshots.</summary>
internal static class UnerasedObjectFinder
{
    private const int EntriesPerPage = 64;

    /// <summary>Whether the store has any object.</summary>
    public static bool HasObjects(StoreReader reader) => EnumerateObjectNames(reader).Any();

    /// <summary>Returns the names of the objects that have such keys from before a revision.</summary>
    public static List<string> FindObjects(StoreReader reader, long revision) =>
        [.. EnumerateObjectNames(reader).Where(name => HasOldData(reader, name, revision))];

    private static IEnumerable<string> EnumerateObjectNames(StoreReader reader)
    {
        KeyRange allObjectKeys = KeyRange.Prefix(ObjectKeyLayout.RootPrefix);
        for (KeyRange remainingRange = allObjectKeys; reader.ReadPage(remainingRange, revision: 0, limit: 1, keysOnly: true)
            .Items is [var firstPair, ..];)
        {
            int length = firstPair.Key.Span[allObjectKeys.Start.Length..].IndexOf((byte)'/');
            if (length < 0)
            {
                remainingRange = remainingRange.RemainderAfter(firstPair.Key);
                continue;
            }
            yield return Encoding.UTF8.GetString(firstPair.Key.Span.Slice(allObjectKeys.Start.Length, length));
            remainingRange = KeyRange.Between(
                KeyRange.Prefix(firstPair.Key[..(allObjectKeys.Start.Length + length + 1)]).End!.Value, allObjectKeys.End!.Value);
        }
    }

    private static bool HasOldData(StoreReader reader, string name, long revision)
    {
        try
        {
            ObjectKeyLayout keys = new(name);
            for (KeyRange remainingRange = keys.EntriesUpTo(revision); reader.ReadPage(remainingRange, 0, EntriesPerPage, keysOnly: false)
                .Items is [.., var lastPair] page;)
            {
                if (page.Any(entry => entry.ModRevision < revision && !ObjectLogEntry.Read(entry).IsCheckpoint))
                    return true;
                remainingRange = remainingRange.RemainderAfter(lastPair.Key);
            }
            return new StoredObjectReader(reader, keys).ReadOrphanChunkRevision() is > 0 and var orphanRevision && orphanRevision < revision;
        }
        catch (Exception invalid) when (invalid is ArgumentException or InvalidDataException)
        {
            // An application has written these keys itself, so they are live data.
            return false;
        }
    }
}
