using RaftKv.Client.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Client.Tests;

/// <summary>Feeds whose existing keys outlast the history. Source: docs/using/web-services.md, "Stream changes to a browser".</summary>
public sealed class SlowFeedTests(Homes homes)
{
    private readonly string _prefix = $"slow-feed/{Guid.NewGuid():N}/";
    private readonly SortedDictionary<string, string> _copy = new(StringComparer.Ordinal);
    private string? _cursor;

    private KeyRange Keys => KeyRange.Prefix(_prefix);

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task Unchanged_keys_arrive_once_although_every_page_outlives_the_history(Home home)
    {
        IKeyValueStore store = await FillAsync(await homes.OpenAsync(home), 2100);

        List<FeedEvent> events =
            await ReadUntilProgressAsync(store, cursor: null, count => count % 700 == 0 ? CompactAsync(store) : Task.CompletedTask);

        Assert.Equal(2100 + 2, events.Count);
        await RequireCopyAsync(store, events[^1].Revision);
    }

    [Theory]
    [InlineData(Home.Embedded, 1), InlineData(Home.Embedded, 2), InlineData(Home.Embedded, 3), InlineData(Home.Server, 4)]
    public async Task A_consumer_gets_the_state_of_its_first_progress_event_and_each_cursor_resumes_exactly_or_resets(Home home, int seed)
    {
        IKeyValueStore store = await FillAsync(await homes.OpenAsync(home), 2100);
        Random random = new(seed);
        List<(string Cursor, KeyValuePair<string, string>[] Copy)> resumePoints = [];

        List<FeedEvent> events = await ReadUntilProgressAsync(store, cursor: null, async count =>
        {
            if (count % 500 == 0 || count > 2085)
                resumePoints.Add((_cursor!, [.. _copy]));
            if (count % 600 != 0)
                return;
            for (int change = 0; change < 12; change++)
            {
                string key = $"{_prefix}{random.Next(change % 2 == 0 ? 4400 : 5):D4}";
                Operation operation = random.Next(3) == 0 ? Operation.Delete(key) : Operation.Put(key, change == 4 ? "" : $"{count}");
                await store.TransactAsync(Transaction.Always(operation));
            }
            // The last page stays in the history, so that its cursors can resume.
            if (count < 1800)
                await CompactAsync(store);
        });

        Assert.Single(events, static next => next.Kind == FeedEventKind.Reset);
        await RequireCopyAsync(store, events[^1].Revision);
        int resumedCount = 0;
        foreach ((string cursor, KeyValuePair<string, string>[] copy) in resumePoints)
        {
            _copy.Clear();
            Array.ForEach(copy, pair => _copy.Add(pair.Key, pair.Value));
            if ((await store.ReadFeedAsync(Keys, cursor).FirstAsync(Deadline())).Kind == FeedEventKind.Reset)
                continue;
            resumedCount++;
            await RequireCopyAsync(store, (await ReadUntilProgressAsync(store, cursor, static _ => Task.CompletedTask))[^1].Revision);
        }
        Assert.NotEqual(0, resumedCount);
    }

    [Theory]
    [InlineData(Home.Embedded, "0000"), InlineData(Home.Embedded, "4000"), InlineData(Home.Server, "0000"), InlineData(Home.Server, "4000")]
    public async Task A_key_whose_old_values_are_dropped_meanwhile_causes_no_reset(Home home, string name)
    {
        await using Homes ownHomes = new();
        IKeyValueStore store = await FillAsync(await ownHomes.OpenAsync(home), 2100);
        PutOptions cached = new() { CachePrefix = KeyRange.ToUtf8(_prefix) };
        await store.PutAsync(_prefix + name, "\u0001old", cached);
        List<FeedEvent> events = [];

        await foreach (FeedEvent next in store.ReadFeedAsync(Keys, cancellationToken: Deadline()))
        {
            events.Add(next);
            if (events.Count is 5 or 6)
                await store.PutAsync(_prefix + name, $"\u0001{events.Count}", cached);
            if (next.Kind == FeedEventKind.Progress)
                await store.PutAsync(_prefix + "end", "1");
            if (next.KeyText == _prefix + "end")
                break;
        }

        Assert.Single(events, static next => next.Kind == FeedEventKind.Reset);
        Assert.Equal("\u00016", events.Last(next => next.KeyText == _prefix + name).Current!.ValueText);
    }

    [Fact]
    public async Task A_consumer_is_reset_if_the_changes_meanwhile_exceed_the_budget()
    {
        await using Homes ownHomes = new();
        IKeyValueStore store = await FillAsync(await ownHomes.OpenAsync(Home.Embedded), 3);
        FeedMemoryBudget budget = FeedMemoryBudget.Of(store);
        budget.BytesMax = 100_000;

        List<FeedEvent> events = await ReadUntilProgressAsync(store, cursor: null, async count =>
        {
            for (int index = 0; count == 2 && index < 20; index++)
                await store.PutAsync($"{_prefix}large{index}", new string('x', 10_000));
            await (count == 2 ? CompactAsync(store) : Task.CompletedTask);
        });

        Assert.Equal(2, events.Count(static next => next.Kind == FeedEventKind.Reset));
        await RequireCopyAsync(store, events[^1].Revision);
        Assert.Equal(0, budget.BytesUsed);
    }

    private static CancellationToken Deadline() => new CancellationTokenSource(Until.WaitLimit, TimeProvider.System).Token;

    private static async Task CompactAsync(IKeyValueStore store) => await store.CompactAsync((await store.PutAsync("elsewhere", "")).Revision);

    private async Task<IKeyValueStore> FillAsync(IKeyValueStore store, int count)
    {
        foreach (int[] numbers in Enumerable.Range(0, count).Chunk(128))
            await store.TransactAsync(Transaction.Always([.. numbers.Select(number => Operation.Put($"{_prefix}{2 * number:D4}", "old"))]));
        return store;
    }

    private async Task<List<FeedEvent>> ReadUntilProgressAsync(IKeyValueStore store, string? cursor, Func<int, Task> afterEvent)
    {
        List<FeedEvent> events = [];
        await foreach (FeedEvent next in store.ReadFeedAsync(Keys, cursor, cancellationToken: Deadline()))
        {
            events.Add(next);
            Assert.True(events.Count < 3000, "The keys are delivered again.");
            if (next.Kind == FeedEventKind.Progress)
                break;
            if (next.Kind == FeedEventKind.Reset)
                _copy.Clear();
            else if (next.Current is { } pair)
                _copy[next.KeyText] = pair.ValueText;
            else
                Assert.True(_copy.Remove(next.KeyText));
            _cursor = next.Cursor;
            await afterEvent(events.Count);
        }
        return events;
    }

    private async Task RequireCopyAsync(IKeyValueStore store, long revision) => Assert.Equal(
        (await store.RangeAsync(Keys, new RangeOptions { Revision = revision })).Items.Select(static pair => (pair.KeyText, pair.ValueText)),
        _copy.Select(static pair => (pair.Key, pair.Value)));
}
