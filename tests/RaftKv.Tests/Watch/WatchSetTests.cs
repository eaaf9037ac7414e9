using System.Text;
using RaftKv.Tests.Support;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Tests.Watch;

/// <summary>Watches that one consumer follows together: each as one by itself.</summary>
public sealed class WatchSetTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Each_watch_gets_its_events_once_and_in_order_under_concurrent_writes() => await Rounds.RunAsync(5, async random =>
    {
        const int Keys = 6;
        const int PutsEach = 60;
        await using OneMember member = await OneMember.OpenAsync();
        await member.PutAsync([.. Enumerable.Range(0, Keys).Select(key => $"k{key}")]);
        using WatchSet watches = member.Store.OpenWatches();
        for (int key = 0; key < Keys; key++)
            watches.Add(key, Key(key), new WatchOptions { FromRevision = 1, BatchBytesMax = 1024 << random.Next(4) });
        watches.Add(Keys, KeyRange.Prefix("k"), new WatchOptions { FromRevision = 2 });

        Task writing = Task.WhenAll(Enumerable.Range(0, Keys).Select(async key =>
        {
            for (int i = 0; i < PutsEach; i++)
                await member.Store.PutAsync($"k{key}", $"{i}", cancellationToken: Cancel);
        }));
        List<WatchEvent>[] seen = [.. Enumerable.Range(0, Keys + 1).Select(_ => new List<WatchEvent>())];
        while (seen.Sum(events => events.Count) < 2 * Keys * (PutsEach + 1))
        {
            WatchNews news = await NextAsync(watches);
            seen[news.Id].AddRange(news.Batch!.Events);
            Assert.True(news.Batch.Revision >= news.Batch.Events[^1].Revision);
        }

        await writing;
        Assert.Equal(Enumerable.Range(2, Keys * (PutsEach + 1)), seen[Keys].Select(change => (int)change.Revision));
        for (int key = 0; key < Keys; key++)
        {
            IEnumerable<WatchEvent> own = seen[Keys].Where(change => Text(change) == $"k{key}");
            Assert.Equal(own.Select(change => change.Revision), seen[key].Select(change => change.Revision));
        }
    });

    [Fact]
    public async Task Progress_is_reported_only_after_all_events_were_read()
    {
        await using OneMember member = await OneMember.OpenAsync();
        using WatchSet watches = member.Store.OpenWatches();
        watches.Add(1, KeyRange.Single("k"));
        Assert.True(watches.TryGetProgress(out long revision));
        Assert.Equal(1, revision);

        await member.PutAsync("other", "k");
        await watches.WaitAsync(Cancel);
        Assert.False(watches.TryGetProgress(out _));
        Assert.Equal(3, (await NextAsync(watches)).Batch!.Revision);
        Assert.True(watches.TryGetProgress(out revision));
        Assert.Equal(3, revision);
    }

    [Fact]
    public async Task A_watch_of_compacted_history_ends_and_the_other_watches_continue()
    {
        await using OneMember member = await OneMember.OpenAsync();
        await member.PutAsync("k", "k", "k");
        await member.Store.CompactAsync(3, Cancel);
        using WatchSet watches = member.Store.OpenWatches();
        watches.Add(1, KeyRange.Single("k"), new WatchOptions { FromRevision = 2 });
        watches.Add(2, KeyRange.Single("k"), new WatchOptions { FromRevision = 4 });

        WatchNews[] news = [await NextAsync(watches), await NextAsync(watches)];

        Assert.Equal([(1, 3), (2, null)], news.OrderBy(each => each.Id).Select(each => (each.Id, each.Ended?.CompactedRevision)));
        Assert.False(watches.Remove(1));
        Assert.True(watches.Remove(2));
    }

    [Fact]
    public async Task A_removed_watch_gets_no_events_and_its_ID_can_be_reused()
    {
        await using OneMember member = await OneMember.OpenAsync();
        using WatchSet watches = member.Store.OpenWatches();
        watches.Add(1, KeyRange.Single("a"));
        Assert.Throws<ArgumentException>(() => watches.Add(1, KeyRange.Single("b")));
        await member.PutAsync("a");
        await watches.WaitAsync(Cancel);
        watches.Remove(1);
        Assert.False(watches.TryRead(out _));
        watches.Add(1, KeyRange.Single("b"));

        await member.PutAsync("a", "b");

        Assert.Equal("b", Text((await NextAsync(watches)).Batch!.Events.Single()));
    }

    [Fact]
    public async Task Closing_the_store_wakes_a_waiter_even_if_its_set_has_no_watches()
    {
        OneMember member = await OneMember.OpenAsync();
        using WatchSet watches = member.Store.OpenWatches();
        Task waiting = watches.WaitAsync(Cancel);

        await member.DisposeAsync();

        await waiting;
        Assert.Throws<ObjectDisposedException>(() => watches.TryRead(out _));
    }

    [Fact]
    public async Task Watches_of_the_same_keys_each_apply_their_own_options()
    {
        await using OneMember member = await OneMember.OpenAsync();
        await member.PutAsync(["k0", "k1"]);
        using WatchSet watches = member.Store.OpenWatches();
        WatchOptions[] options =
            [new(), new() { IncludePrevious = true }, new(), new() { ExcludeDeletes = true }, new(), new() { ExcludePuts = true }];
        for (int id = 0; id < options.Length; id++)
            watches.Add(id, KeyRange.Prefix("k"), options[id]);

        await member.Store.TransactAsync(Transaction.Always(Operation.Put("k0", "new"), Operation.Delete("k1")), Cancel);

        string[] reported = new string[options.Length];
        for (int i = 0; i < reported.Length; i++)
        {
            WatchNews news = await NextAsync(watches);
            reported[news.Id] = string.Join(' ', news.Batch!.Events.Select(change => Text(change) + (change.Previous is null ? "" : "+")));
        }
        Assert.Equal(["k0 k1", "k0+ k1+", "k0 k1", "k0", "k0 k1", "k1"], reported);
    }

    [Fact]
    public async Task A_watch_of_an_empty_range_does_not_interfere_with_an_unbounded_watch()
    {
        await using OneMember member = await OneMember.OpenAsync();
        using WatchSet watches = member.Store.OpenWatches();
        watches.Add(0, KeyRange.Between("k", ""));
        watches.Add(1, KeyRange.From("k"));

        await member.PutAsync(["k0"]);

        Assert.Equal(1, (await NextAsync(watches)).Id);
    }

    private static async Task<WatchNews> NextAsync(WatchSet watches)
    {
        WatchNews? news;
        while (!watches.TryRead(out news))
            await watches.WaitAsync(Cancel);
        return news;
    }

    private static KeyRange Key(int number) => KeyRange.Single($"k{number}");

    private static string Text(WatchEvent change) => Encoding.UTF8.GetString(change.Key.Span);
}
