using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Storage.Mvcc;
using RaftKv.Transactions;

namespace RaftKv.Diagnostics;

/// <summary>Finds the locks, elections, semaphores, barriers and services of a snapshot by their keys, <c>name/lease</c>.</summary>
/// <remarks>
/// No index has their names, and a name may also be the prefix of millions of the application's keys. So this scans the index of leased keys,
/// except for those with a time to live, and copies and reads only the keys of the page.
/// </remarks>
internal static class WaitQueueScanner
{
    /// <summary>Returns the first names after a given one, in order, each with all of its keys from the oldest to the newest.</summary>
    /// <param name="snapshot">The store's state.</param>
    /// <param name="afterName">The last name of the previous page, or empty.</param>
    /// <param name="searchText">What a name must contain.</param>
    /// <param name="namesMax">The size of the page.</param>
    /// <param name="isListed">Receives a key, and returns whether to include it.</param>
    public static List<ScannedWaitQueue> ReadPage(
        MvccReadTransaction snapshot, byte[] afterName, byte[] searchText, int namesMax, Func<ReadOnlyMemory<byte>, bool> isListed)
    {
        SortedList<ReadOnlyMemory<byte>, List<byte[]>> keysByName = new(KeyBytesComparer.Instance);
        void Visit(long leaseId, ReadOnlySpan<byte> key)
        {
            ReadOnlySpan<byte> name = key[..Math.Max(0, key.LastIndexOf((byte)'/'))];
            if (name.SequenceCompareTo(afterName) <= 0 || name.IndexOf(searchText) < 0 || !LockKeyMatcher.Matches(key, leaseId)
                || (keysByName.Count == namesMax && name.SequenceCompareTo(keysByName.GetKeyAtIndex(namesMax - 1).Span) > 0))
                return;
            byte[] keyCopy = key.ToArray();
            if (!isListed(keyCopy))
                return;
            if (!keysByName.TryGetValue(keyCopy.AsMemory(0, name.Length), out List<byte[]>? keys))
                keysByName.Add(keyCopy.AsMemory(0, name.Length), keys = []);
            keys.Add(keyCopy);
            // A name that is dropped never returns, because the page's last name only gets smaller. So no listed name lacks a key.
            if (keysByName.Count > namesMax)
                keysByName.RemoveAt(namesMax);
        }
        snapshot.VisitLeasedKeys(1, TtlLeaseIdRange.FirstId - 1, Visit);
        snapshot.VisitLeasedKeys(TtlLeaseIdRange.LastId + 1, ulong.MaxValue, Visit);
        return
        [
            .. keysByName.Select(entry => new ScannedWaitQueue(
                entry.Key, [.. entry.Value.Select(key => MvccQueryAdapter.ToPair(snapshot.Get(key)!)).OrderBy(static pair => pair.CreateRevision)])),
        ];
    }
}

/// <summary>The keys under one name, from the oldest to the newest.</summary>
internal sealed record ScannedWaitQueue(ReadOnlyMemory<byte> Name, IReadOnlyList<KeyValue> Contenders);
