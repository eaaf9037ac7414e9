using System.Text;
using RaftKv.Raft;
using RaftKv.Tests.Support;
using RaftKv.Watch;

namespace RaftKv.Tests.Watch;

/// <summary>Watches of one member share what is read for them.</summary>
[Collection(nameof(Limits.HeapTests))]
public sealed class WatchHubTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Long]
    [Fact]
    public async Task A_hundred_thousand_watches_share_one_read_per_write()
    {
        const int Same = 10_000;
        const int Others = 90_000;
        const int Puts = 3;
        await using OneMember member = await OneMember.OpenAsync();
        KeyValueStore store = member.Store;
        long before = GC.GetTotalMemory(forceFullCollection: true);
        Task<long>[] same = [.. Enumerable.Range(0, Same).Select(_ => FollowAsync(store, "same", Puts))];
        Task<long>[] others = [.. Enumerable.Range(0, Others).Select(i => FollowAsync(store, $"k{i}", 1))];
        Assert.InRange(GC.GetTotalMemory(forceFullCollection: true) - before, 0, (Same + Others) * 2048L);
        long reads = store.Watches.HistoryReadCount;

        for (int i = 0; i < Puts; i++)
            await store.PutAsync("same", $"{i}", cancellationToken: Cancel);
        Assert.All(await Task.WhenAll(same), last => Assert.Equal(1 + Puts, last));
        await store.PutAsync("k7", "", cancellationToken: Cancel);
        Assert.Equal(2 + Puts, await others[7]);

        Assert.InRange(store.Watches.HistoryReadCount - reads, 1, Puts + 1);
        Assert.Equal(Others - 1, others.Count(watch => !watch.IsCompleted));
        await member.DisposeAsync();
        foreach (Task<long> watch in others.Where(watch => watch != others[7]))
            await Assert.ThrowsAsync<ObjectDisposedException>(() => watch);
    }

    [Fact]
    public void Watches_that_resume_from_the_same_time_read_the_history_once() => SimulatedMember.Run(async member =>
    {
        const int Keys = 500;
        await member.PutAsync([.. Enumerable.Range(0, Keys).Select(i => $"k{i}")]);
        _ = FollowAsync(member.Store, "other", 1);

        long[] last = await Task.WhenAll(Enumerable.Range(0, Keys).Select(i => FollowAsync(member.Store, $"k{i}", 1, from: 2 + (i / 4))));

        Assert.Equal(Enumerable.Range(2, Keys).Select(revision => (long)revision), last);
        Assert.InRange(member.Store.Watches.HistoryReadCount, 1, 5);
    });

    [Fact]
    public async Task A_watch_from_a_compacted_revision_is_rejected_even_if_its_events_are_cached()
    {
        await using OneMember member = await OneMember.OpenAsync();
        await member.PutAsync(["k", "k", "k"]);
        _ = FollowAsync(member.Store, "other", 1);
        Assert.Equal(4, await FollowAsync(member.Store, "k", 3, from: 2));
        await member.Store.CompactAsync(3, Cancel);

        CompactedException refused = await Assert.ThrowsAsync<CompactedException>(() => FollowAsync(member.Store, "k", 1, from: 2));

        Assert.Equal(3, refused.CompactedRevision);
    }

    [Fact]
    public async Task A_watch_with_ReportsProgress_gets_progress_when_none_of_its_keys_change()
    {
        await using OneMember member = await OneMember.OpenAsync();
        WatchOptions reporting = new() { FromRevision = 2, ReportsProgress = true };
        await using IAsyncEnumerator<WatchBatch> watch = member.Store.WatchAsync(KeyRange.Single("quiet"), reporting).GetAsyncEnumerator(Cancel);

        for (long revision = 2; revision < 5; revision++)
        {
            ValueTask<bool> next = watch.MoveNextAsync();
            await member.PutAsync("busy");
            Assert.True(await next);
            Assert.Equal((revision, 0), (watch.Current.Revision, watch.Current.Events.Count));
        }
    }

    [Fact]
    public void The_index_returns_exactly_the_watches_that_match_a_change() => Rounds.Run(300, random =>
    {
        CommandGenerator generator = new(random, keys: 3);
        WaitingWatcherIndex index = new();
        List<Watcher> waiting = [];
        for (int i = 0; i < 40; i++)
        {
            WatchOptions options = new() { ExcludePuts = random.Chance(0.2), ExcludeDeletes = random.Chance(0.2) };
            Watcher watcher = new(random.Chance(0.2) ? KeyRange.Prefix("k"u8.ToArray()) : generator.Range(), options, 1 + random.Next(3));
            index.Add(watcher);
            waiting.Add(watcher);
            if (random.Chance(0.3))
                index.Remove(waiting[random.Next(waiting.Count)]);
        }
        waiting.RemoveAll(watcher => watcher.WaitListNode.List is null);

        for (int revision = 1; revision < 10; revision++)
        {
            WatchEventKind kind = random.Chance(0.5) ? WatchEventKind.Put : WatchEventKind.Delete;
            WatchEvent change = new() { Kind = kind, Key = generator.Key(), Revision = revision };
            List<Watcher> taken = [];
            index.TakeMatching(change, taken);

            List<Watcher> concerned = waiting.FindAll(
                watcher => watcher.Keys.Contains(change.Key.Span) && watcher.Accepts(change) && watcher.NextRevision <= revision);
            Assert.Equal(concerned.ToHashSet(), taken.ToHashSet());
            Assert.All(taken, watcher => Assert.Equal(revision, watcher.NextRevision));
            waiting.RemoveAll(concerned.Contains);
        }
    });

    // The revision of the last event.
    private static async Task<long> FollowAsync(KeyValueStore store, string key, int events, long from = 0)
    {
        KeyRange keys = KeyRange.Single(Encoding.UTF8.GetBytes(key));
        await foreach (WatchBatch batch in store.WatchAsync(keys, new WatchOptions { FromRevision = from }))
        {
            events -= batch.Events.Count;
            if (events == 0)
                return batch.Events[^1].Revision;
        }
        return 0;
    }
}
