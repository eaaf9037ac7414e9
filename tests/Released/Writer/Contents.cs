using System.Globalization;
using System.Text;
using RaftKv.Client;
using RaftKv.Leases;
using RaftKv.Storage.Local;
using RaftKv.Watch;

namespace RaftKv.Released;

/// <summary>All that a store holds, as text: what the release that wrote it saw is compared with what a later build sees.</summary>
internal static class Contents
{
    /// <summary>Every key at three revisions, and every change between them.</summary>
    public static async Task<string> DescribeAsync(KeyValueStore store)
    {
        await store.CountAsync(KeyRange.All);
        long compacted = store.Status.CompactedRevision;
        long newest = store.Status.Revision;
        StringBuilder text = new();
        text.Append(CultureInfo.InvariantCulture, $"revision {newest}, compacted {compacted}, hash {store.Hash(newest):x8}\n");
        foreach (long revision in new[] { compacted + 1, (compacted + 1 + newest) / 2, newest }.Distinct())
        {
            text.Append(CultureInfo.InvariantCulture, $"at {revision}\n");
            await foreach (KeyValue item in store.EnumerateAsync(KeyRange.All, new RangeOptions { Revision = revision }))
                text.Append(Line(item));
        }

        await AppendChangesAsync(store, compacted + 1, newest, text);
        return text.ToString();
    }

    /// <summary>Every key of a local store at three revisions.</summary>
    public static string Describe(LocalStore store)
    {
        StringBuilder text = new($"revision {store.Revision}, oldest {store.OldestRevision}\n");
        foreach (long revision in (long[])[store.Revision / 3, store.Revision * 2 / 3, store.Revision])
        {
            using LocalSnapshot snapshot = store.OpenSnapshot(revision);
            foreach (LocalEntry entry in snapshot.List(""))
            {
                text.Append(CultureInfo.InvariantCulture, $"at {revision}: {Convert.ToHexString(entry.Key.Span)} changed {entry.ModRevision} ");
                text.Append(CultureInfo.InvariantCulture, $"value {entry.Value.Length} {Sum(entry.Value.Span):x8}\n");
            }
        }

        return text.ToString();
    }

    /// <summary>The newest keys, and every lease with its keys.</summary>
    public static async Task<string> DescribeWithLeasesAsync(IKeyValueStore store)
    {
        StringBuilder text = new();
        await foreach (KeyValue item in store.EnumerateAsync(KeyRange.All))
            text.Append(Line(item));
        foreach (long id in (await store.Leases.ListAsync()).Order())
        {
            LeaseStatus lease = (await store.Leases.GetAsync(id, withKeys: true))!;
            IEnumerable<string> keys = lease.Keys.Select(key => Encoding.UTF8.GetString(key.Span)).Order(StringComparer.Ordinal);
            text.Append(CultureInfo.InvariantCulture, $"lease {id} of {lease.TimeToLive}: {string.Join(' ', keys)}\n");
        }

        return text.ToString();
    }

    /// <summary>Each member with its role and address.</summary>
    public static string DescribeMembers(KeyValueStore store) =>
        string.Concat(store.Members.List().Select(member => $"{member.NodeId.Value} {member.Kind} {member.Address}\n"));

    /// <summary>Keys, leases, users and members of a server.</summary>
    public static async Task<string> DescribeServerAsync(RaftKvClient root)
    {
        StringBuilder text = new(await DescribeWithLeasesAsync(root));
        foreach (string user in await root.Administration.Users.ListAsync())
            text.Append(CultureInfo.InvariantCulture, $"user {user}: {string.Join(' ', await root.Administration.Users.ListRolesAsync(user))}\n");
        foreach (Client.Administration.ClusterMember member in await root.Administration.ListMembersAsync())
            text.Append(CultureInfo.InvariantCulture, $"member {member.Id:x} {member.Name}: {string.Join(' ', member.PeerUrls)}\n");
        return text.ToString();
    }

    private static async Task AppendChangesAsync(KeyValueStore store, long from, long to, StringBuilder text)
    {
        text.Append("changes\n");
        await foreach (WatchBatch batch in store.WatchAsync(KeyRange.All, new WatchOptions { FromRevision = from }))
        {
            foreach (WatchEvent change in batch.Events)
            {
                text.Append(CultureInfo.InvariantCulture, $"{change.Revision} {change.Kind} ");
                text.Append(change.Current is { } item ? Line(item) : Encoding.UTF8.GetString(change.Key.Span) + "\n");
            }

            if (batch.Revision >= to)
                return;
        }
    }

    private static string Line(KeyValue item) => string.Create(CultureInfo.InvariantCulture, $"{item.KeyText} created {item.CreateRevision} ")
        + string.Create(CultureInfo.InvariantCulture, $"changed {item.ModRevision} version {item.Version} ")
        + string.Create(CultureInfo.InvariantCulture, $"value {item.Value.Length} {Sum(item.Value.Span):x8}\n");

    private static uint Sum(ReadOnlySpan<byte> bytes)
    {
        uint sum = 2166136261;
        foreach (byte one in bytes)
            sum = (sum ^ one) * 16777619;
        return sum;
    }
}
