using RaftKv.Client.Tests.Support;
using RaftKv.Records;
using RaftKv.Transactions;

namespace RaftKv.Client.Tests;

/// <summary>Source: docs/using/web-services.md, "Stream changes to a browser".</summary>
public sealed class FeedTests(Homes homes)
{
    private static readonly FeedOptions Quick = new() { ProgressInterval = TimeSpan.FromMilliseconds(10) };

    private readonly string _prefix = $"feed/{Guid.NewGuid():N}/";

    private KeyRange Keys => KeyRange.Prefix(_prefix);

    [Theory]
    [MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task A_consumer_that_disconnects_after_every_event_gets_each_key_and_change_once(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        string[] names = [.. Enumerable.Range(100, 12).Select(static number => $"{number}")];
        await store.TransactAsync(Transaction.Always([.. names.Select(name => Operation.Put(_prefix + name, "old"))]));
        List<FeedEvent> events = [await FirstAsync(store, null)];
        await store.DeleteAsync(Keys);
        await store.TransactAsync(Transaction.Always(Operation.Put(_prefix + "z", ""), Operation.Put(_prefix + "a", "new")));

        while (events[^1].Current?.ValueText != "new")
            events.Add(await store.ReadFeedAsync(Keys, events[^1].Cursor).FirstAsync(IsNews, Deadline()));

        Assert.Equal(
            ["Reset", .. names.Select(static name => $"Put {name}=old"), .. names.Select(static name => $"Delete {name}="), "Put z=", "Put a=new"],
            events.Select(Describe));
    }

    [Theory]
    [MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task The_cursor_of_a_quiet_feed_advances_and_so_survives_a_compaction(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        string start = (await FirstAsync(store, null)).Cursor;
        await store.PutAsync("feed/other", "1");
        long revision = (await store.PutAsync("feed/other", "2")).Revision;

        FeedEvent progress = await store.ReadFeedAsync(Keys, start, Quick).FirstAsync(next => next.Revision >= revision, Deadline());
        await store.CompactAsync(revision);

        Assert.Equal(FeedEventKind.Progress, progress.Kind);
        Assert.Equal(FeedEventKind.Progress, (await FirstAsync(store, progress.Cursor)).Kind);
        Assert.Equal(FeedEventKind.Reset, (await FirstAsync(store, start)).Kind);
    }

    [Theory]
    [MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task A_malformed_or_foreign_cursor_starts_over_with_the_current_keys(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        await store.PutAsync(_prefix + "a", "1");
        string good = (await FirstAsync(store, null)).Cursor;
        string[] cursors =
        [
            "", "7", good[1..], good + "A", good[..^1] + "=", good[..^4] + "    ", new('é', good.Length), new('A', good.Length),
            good[..2] + (good[2] == 'A' ? 'B' : 'A') + good[3..],
            (await store.ReadFeedAsync(KeyRange.Prefix(_prefix + "a")).FirstAsync(Deadline())).Cursor,
            (await store.ReadFeedAsync(Keys, options: new() { ChangesOnly = true }).FirstAsync(Deadline())).Cursor,
        ];

        foreach (string cursor in cursors)
            Assert.Equal(["Reset", "Put a=1", "Progress"], await TakeAsync(store, cursor, 3));
        Assert.Equal(["Put a=1", "Progress"], await TakeAsync(store, good, 2));
    }

    [Theory]
    [InlineData(Home.Embedded)]
    [InlineData(Home.Server)]
    [InlineData(Home.Etcd, Traits = ["Category", "External"])]
    public async Task A_cursor_of_another_cluster_at_the_same_revision_is_reset(Home home)
    {
        await using Homes firstHomes = new();
        await using Homes secondHomes = new();
        (IKeyValueStore first, IKeyValueStore second) = (await firstHomes.OpenAsync(home), await secondHomes.OpenAsync(home));

        string cursor = (await FirstAsync(first, null)).Cursor;

        Assert.Equal(FeedEventKind.Reset, (await FirstAsync(second, cursor)).Kind);
        Assert.Equal(FeedEventKind.Progress, (await FirstAsync(first, cursor)).Kind);
    }

    [Fact]
    public async Task A_cursor_from_before_a_recorded_restore_is_reset_although_its_revision_is_readable()
    {
        await using KeyValueStore store = await OpenAsync();
        string cursor = (await FirstAsync(store, null)).Cursor;

        await store.Records.ChangeAsync([new RecordChange { Name = RestoreRecord.Name, Value = new RestoreRecord(1).Encode() }]);

        Assert.Equal(FeedEventKind.Reset, (await FirstAsync(store, cursor)).Kind);
    }

    [Theory]
    [InlineData(Home.Embedded)]
    [InlineData(Home.Server)]
    public async Task A_cursor_behind_a_dropped_value_is_reset_and_the_value_is_never_delivered_as_empty(Home home)
    {
        // Beside another test's watch, the store would keep the old value in memory, and the feed would deliver it.
        await using Homes ownHomes = new();
        IKeyValueStore store = await ownHomes.OpenAsync(home);
        PutOptions cached = new() { CachePrefix = KeyRange.ToUtf8(_prefix) };
        string cursor = (await FirstAsync(store, null)).Cursor;

        await store.PutAsync(_prefix + "a", "\u0001old", cached);
        await store.PutAsync(_prefix + "a", "\u0001new", cached);

        Assert.Equal(
            ["Reset", "Put a=\u0001new"], await store.ReadFeedAsync(Keys, cursor).Where(IsNews).Select(Describe).Take(2).ToListAsync(Deadline()));
    }

    [Fact]
    public async Task A_feed_of_changes_only_omits_the_existing_keys()
    {
        IKeyValueStore store = await homes.OpenAsync(Home.Embedded);
        await store.PutAsync(_prefix + "old", "1");
        await using IAsyncEnumerator<FeedEvent> events =
            store.ReadFeedAsync(Keys, options: new() { ChangesOnly = true }).Where(IsNews).GetAsyncEnumerator(Deadline());

        Assert.True(await events.MoveNextAsync());
        await store.PutAsync(_prefix + "new", "2");

        Assert.True(await events.MoveNextAsync());
        Assert.Equal("Put new=2", Describe(events.Current));
    }

    [Fact]
    public async Task A_canceled_feed_leaves_no_watch_and_needs_no_running_clock()
    {
        await using KeyValueStore store = await OpenAsync(new ManualTime());
        using CancellationTokenSource cancellation = new();

        Task reading = store.ReadFeedAsync(KeyRange.All).CountAsync(cancellation.Token).AsTask();
        await Until.True(() => store.Watches.WatchCount == 1, "the feed watches");
        await cancellation.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => reading.WaitAsync(Until.WaitLimit));
        Assert.Equal(0, store.Watches.WatchCount);
    }

    [Fact]
    public async Task A_progress_interval_out_of_range_is_refused_at_the_call()
    {
        IKeyValueStore store = await homes.OpenAsync(Home.Embedded);

        Assert.Throws<InvalidRequestException>(() => store.ReadFeedAsync(Keys, options: new() { ProgressInterval = TimeSpan.Zero }));
    }

    private static bool IsNews(FeedEvent next) => next.Kind != FeedEventKind.Progress;

    private static CancellationToken Deadline() => new CancellationTokenSource(Until.WaitLimit, TimeProvider.System).Token;

    private static Task<KeyValueStore> OpenAsync(TimeProvider? time = null) => KeyValueStore.OpenAsync(
        new() { Storage = new MemoryDirectory(), RequestTimeout = Until.WaitLimit, TimeProvider = time ?? TimeProvider.System });

    private ValueTask<FeedEvent> FirstAsync(IKeyValueStore store, string? cursor) => store.ReadFeedAsync(Keys, cursor).FirstAsync(Deadline());

    private ValueTask<List<string>> TakeAsync(IKeyValueStore store, string cursor, int count) =>
        store.ReadFeedAsync(Keys, cursor).Select(Describe).Take(count).ToListAsync(Deadline());

    private string Describe(FeedEvent next) =>
        next.Key.IsEmpty ? $"{next.Kind}" : $"{next.Kind} {next.KeyText[_prefix.Length..]}={next.Current?.ValueText}";
}
