using System.Text;
using RaftKv.Client.Tests.Support;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Client.Tests;

/// <summary>What <see cref="IKeyValueStore.WatchAsync"/> promises holds wherever the store is.</summary>
public sealed class WatchTests(Homes homes)
{
    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task A_watch_delivers_each_change_once_and_does_not_split_transactions(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        IAsyncEnumerable<WatchBatch> requested = store.WatchAsync(KeyRange.Prefix("watch/"), new WatchOptions { IncludePrevious = true });
        long first = (await store.PutAsync("watch/a", "1")).Revision;
        await store.TransactAsync(Transaction.Always(Operation.Put("watch/b", "2"), Operation.Delete("watch/a")));
        await store.PutAsync("elsewhere", "");
        await store.PutAsync("watch/b", "3");

        string[] expected =
        [
            $"{first} Put watch/a=1", $"{first + 1} Put watch/b=2", $"{first + 1} Delete watch/a was 1", $"{first + 3} Put watch/b=3 was 2",
        ];
        Assert.Equal(expected, await TakeAsync(requested, 4));
        Assert.Equal(
            expected,
            await TakeAsync(store.WatchAsync(KeyRange.Prefix("watch/"), new WatchOptions { FromRevision = first, IncludePrevious = true }), 4));
        Assert.Equal(
            expected[2..3],
            await TakeAsync(
                store.WatchAsync(KeyRange.Prefix("watch/"), new WatchOptions { FromRevision = first, IncludePrevious = true, ExcludePuts = true }),
                1));
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task A_watch_from_a_compacted_revision_throws_CompactedException(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        long old = (await store.PutAsync("gone/a", "1")).Revision;
        long kept = (await store.PutAsync("gone/a", "2")).Revision;
        await store.CompactAsync(kept);

        CompactedException gone = await Assert.ThrowsAsync<CompactedException>(
            () => TakeAsync(store.WatchAsync(KeyRange.Single("gone/a"), new WatchOptions { FromRevision = old }), 1));
        Assert.Equal((old, kept), (gone.RequestedRevision, gone.CompactedRevision));
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task A_watch_reports_progress_when_none_of_its_keys_change(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        long before = (await store.PutAsync("progress/a", "1")).Revision;
        WatchOptions watch = new() { FromRevision = before + 1, ReportsProgress = true };
        Task<long> reported = FirstAsync();
        long after = (await store.PutAsync("elsewhere", "")).Revision;
        Assert.InRange(await reported, before, after);

        async Task<long> FirstAsync()
        {
            await foreach (WatchBatch batch in store.WatchAsync(KeyRange.Single("progress/a"), watch))
            {
                Assert.Empty(batch.Events);
                return batch.Revision;
            }
            return 0;
        }
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task A_watch_ends_when_it_is_cancelled(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        using CancellationTokenSource enough = new();
        Task watching = TakeAsync(store.WatchAsync(KeyRange.Prefix("quiet/"), cancellationToken: enough.Token), 1);
        Task empty = TakeAsync(store.WatchAsync(KeyRange.Between("quiet/b", "quiet/a"), cancellationToken: enough.Token), 1);
        await store.PutAsync("elsewhere", "");
        await enough.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => watching);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => empty);
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task A_large_revision_is_delivered_in_one_batch(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        long first = (await store.PutAsync("large/0", "")).Revision;
        // Together more than a server sends at once, so it sends fragments.
        for (int i = 0; i < 4; i++)
            await store.PutAsync(Encoding.UTF8.GetBytes($"large/{i}"), new byte[1_200_000]);
        await store.DeleteAsync(KeyRange.Prefix("large/"));

        WatchOptions watch = new() { FromRevision = first + 5, IncludePrevious = true };
        await foreach (WatchBatch batch in store.WatchAsync(KeyRange.Prefix("large/"), watch))
        {
            Assert.Equal([1_200_000, 1_200_000, 1_200_000, 1_200_000], batch.Events.Select(change => change.Previous!.Value.Length));
            break;
        }
    }

    private static async Task<string[]> TakeAsync(IAsyncEnumerable<WatchBatch> watch, int count)
    {
        List<string> seen = [];
        await foreach (WatchBatch batch in watch)
        {
            Assert.True(batch.Revision >= batch.Events[^1].Revision);
            seen.AddRange(batch.Events.Select(Describe));
            if (seen.Count >= count)
                break;
        }
        return [.. seen];
    }

    private static string Describe(WatchEvent change)
    {
        string value = change.Current is { } current ? $"={current.ValueText}" : "";
        string previous = change.Previous is { } before ? $" was {before.ValueText}" : "";
        return $"{change.Revision} {change.Kind} {Encoding.UTF8.GetString(change.Key.Span)}{value}{previous}";
    }
}
