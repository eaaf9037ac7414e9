using System.Text;
using RaftKv.Raft;
using RaftKv.Testing.Disk;
using RaftKv.Tests.Support;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Tests.Watch;

/// <summary>Watches cost by what they match, and those that catch up share the reading.</summary>
public sealed class WatchCostTests
{
    [Long]
    [Fact]
    public void Matching_a_change_against_ten_times_as_many_ranges_takes_less_than_twice_the_steps()
    {
        static long Steps(int watches)
        {
            WaitingWatcherIndex index = new();
            for (int i = 0; i < watches; i++)
                index.Add(new Watcher(KeyRange.Between($"k{i:D5}/a", $"k{i:D5}/m"), new WatchOptions(), 1));
            List<Watcher> taken = [];
            for (int i = 0; i < 3000; i++)
            {
                index.TakeMatching(new WatchEvent { Kind = WatchEventKind.Put, Key = Bytes($"k{i * 7919 % watches:D5}/c"), Revision = 1 }, taken);
                index.Add(Assert.Single(taken));
                taken.Clear();
            }
            return index.VisitedNodeCount;
        }

        Assert.InRange(Steps(20_000), 3000, Math.Min(2 * Steps(2000), 3000 * 50));
    }

    [Long]
    [Fact]
    public async Task Watches_that_resume_far_behind_share_history_scans()
    {
        await using OneMember member = await OneMember.OpenAsync();
        for (int i = 0; i < 50_000; i += 100)
            await member.Store.TransactAsync(Transaction.Always([.. Enumerable.Range(i, 100).Select(key => Operation.Put($"k{key:D5}", "v"))]));

        long few = WalksOf(member.Store, watches: 20);
        long many = WalksOf(member.Store, watches: 200);

        Assert.InRange(many, 1, Math.Min(2 * few, 30));
    }

    [Long, Slow]
    [Fact]
    public async Task Every_watch_gets_exactly_its_changes_from_the_cache_or_the_history()
    {
        SplittableRandom random = new(7);
        await using KeyValueStore store = await OpenAsync(watchCacheBytes: 600_000);
        using WatchSet set = store.OpenWatches();
        List<(long Revision, string Key)> written = [];
        List<(KeyRange Keys, long From, List<(long, string)> Seen)> watches = [];
        for (int round = 0; round < 300; round++)
        {
            string[] keys = [.. Enumerable.Range(0, 1 + random.Next(120)).Select(_ => $"k{random.Next(3000):D4}").Distinct()];
            long revision = (await store.TransactAsync(Transaction.Always([.. keys.Select(key => Operation.Put(key, "v"))]))).Revision;
            written.AddRange(keys.Select(key => (revision, key)));
            int first = random.Next(3000);
            KeyRange range = random.Chance(0.3)
                ? KeyRange.Single($"k{first:D4}")
                : KeyRange.Between($"k{first:D4}", $"k{first + (1 << random.Next(10)):D4}");
            watches.Add((range, 2 + random.Next((int)revision), []));
            set.Add(round, range, new WatchOptions { FromRevision = watches[^1].From, BatchBytesMax = 1024 });
            for (int reads = random.Next(30); reads > 0 && set.TryRead(out WatchNews? news); reads--)
                Take(news);
        }
        while (!set.TryGetProgress(out long reached) || reached < written[^1].Revision)
        {
            while (set.TryRead(out WatchNews? news))
                Take(news);
            await Task.Yield();
        }

        Assert.All(
            watches,
            watch => Assert.Equal(written.Where(change => change.Revision >= watch.From && watch.Keys.Contains(Bytes(change.Key))), watch.Seen));

        void Take(WatchNews news)
        {
            if (random.Chance(0.1))
                set.PutBack(news);
            else
                watches[(int)news.Id].Seen.AddRange(news.Batch!.Events.Select(change => (change.Revision, Encoding.UTF8.GetString(change.Key.Span))));
        }
    }

    [Long]
    [Fact]
    public async Task An_oversized_revision_ends_only_the_watches_whose_events_exceed_the_memory_budget()
    {
        await using KeyValueStore store = await OpenAsync(budgetBytes: 64 << 20);
        for (int i = 0; i < 20; i++)
            await store.PutAsync(Bytes($"k{i:D2}"), new byte[1 << 20]);
        WatchOptions previous = new() { IncludePrevious = true };
        await using IAsyncEnumerator<WatchBatch> all = store.WatchAsync(KeyRange.All, previous).GetAsyncEnumerator();
        await using IAsyncEnumerator<WatchBatch> one = store.WatchAsync(KeyRange.Single("k07"), previous).GetAsyncEnumerator();
        (Task<bool> ofAll, Task<bool> ofOne) = (all.MoveNextAsync().AsTask(), one.MoveNextAsync().AsTask());

        long revision = (await store.DeleteAsync(KeyRange.All)).Revision;

        CompactedException ended = await Assert.ThrowsAsync<CompactedException>(() => ofAll);
        Assert.Equal(revision + 1, ended.CompactedRevision);
        Assert.Contains("MemoryBudgetBytes", ended.Message, StringComparison.Ordinal);
        Assert.True(await ofOne);
        Assert.Equal(1 << 20, Assert.Single(one.Current.Events).Previous!.Value.Length);
    }

    private static long WalksOf(KeyValueStore store, int watches)
    {
        long before = store.Watches.HistoryReadCount;
        using WatchSet set = store.OpenWatches();
        for (int i = 0; i < watches; i++)
        {
            set.Add(i, KeyRange.Single($"k{i * 211:D5}"), new WatchOptions { FromRevision = 2 });
            int events = 0;
            while (set.TryRead(out WatchNews? news))
                events += news.Batch!.Events.Count;
            Assert.Equal(1, events);
        }
        return store.Watches.HistoryReadCount - before;
    }

    private static Task<KeyValueStore> OpenAsync(long watchCacheBytes = 1 << 20, long budgetBytes = 0) => KeyValueStore.OpenAsync(new()
    {
        Storage = new SimulatedDisk(new SplittableRandom(1)).Root,
        WatchCacheBytes = watchCacheBytes,
        MemoryBudgetBytes = budgetBytes,
        RequestTimeout = OneMember.RequestTime,
    });

    private static byte[] Bytes(string text) => Encoding.UTF8.GetBytes(text);
}
