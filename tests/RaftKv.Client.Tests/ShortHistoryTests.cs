using System.Runtime.CompilerServices;
using System.Text.Json.Serialization;
using System.Threading.Channels;
using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Client.Tests;

/// <summary>Mirrors and views whose first read takes longer than the store keeps its history.</summary>
public sealed partial class ShortHistoryTests(Homes homes)
{
    private const int KeyCount = 40;

    public static TheoryData<int> Rounds { get; } = [.. Enumerable.Range(1, 12)];

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task A_mirror_and_a_view_open_although_every_page_outlives_the_history(Home home)
    {
        ShortHistory store = await ShortHistory.FillAsync(await homes.OpenAsync(home), "short/", seed: 1);

        await using (Mirror mirror = await Mirror.OpenAsync(store, KeyRange.Prefix("short/")))
            store.AssertExisted(mirror.Present);
        await using PrefixView<int> view = await store.OpenViewAsync("short/", HistoryJson.Default.Int32);

        PrefixSnapshot<int> snapshot = view.Current;
        Assert.Equal(store.StateAt(snapshot.Revision), snapshot.Items.Select(static item => $"short/{item.Key}={item.Value}"));
    }

    [Fact]
    public async Task A_mirror_of_a_quiet_range_opens_without_a_progress_report_and_does_not_read_again()
    {
        ShortHistory store = await ShortHistory.FillAsync(await homes.OpenAsync(Home.Embedded), "quiet/", seed: 0);

        await using Mirror mirror = await Mirror.OpenAsync(store, KeyRange.Prefix("quiet/"));
        store.AssertExisted(mirror.Present);
        await mirror.WaitAsync((await store.PutAsync("quiet/new", "1")).Revision);

        Assert.Equal(KeyCount, store.PairsRead);
    }

    [Theory, MemberData(nameof(Rounds))]
    public async Task A_mirror_whose_watch_lags_behind_its_pages_publishes_only_states_that_existed(int seed)
    {
        string prefix = $"lagging{seed}/";
        ShortHistory store = await ShortHistory.FillAsync(await homes.OpenAsync(Home.Embedded), prefix, seed);
        store.DelaysEvents = true;

        await using Mirror mirror = await Mirror.OpenAsync(store, KeyRange.Prefix(prefix));

        await foreach (MirrorView view in mirror.FollowAsync())
        {
            store.AssertExisted(view);
            if (view.Revision >= store.LastChange)
                break;
        }
    }

    /// <summary>Changes and compacts the store after every few pairs of an enumeration, and reports no progress.</summary>
    private sealed class ShortHistory(IKeyValueStore store, string prefix, int seed) : Interposed(store), IKeyValueStore
    {
        private const int PageSize = 5;

        private readonly IKeyValueStore _store = store;
        private readonly Random _random = new(seed);
        private readonly SortedDictionary<string, string> _state = new(StringComparer.Ordinal);
        private readonly List<(long Revision, string[] Pairs)> _states = [];
        private readonly TaskCompletionSource _readEnded = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private int _watchCount;
        private long _watchedRevision;

        public int PairsRead { get; private set; }

        public long LastChange => _states[^1].Revision;

        /// <summary>Whether events arrive only after the last page, and one revision at a time.</summary>
        public bool DelaysEvents { get; set; }

        /// <summary>With seed 0, the range stays unchanged. With an odd seed it gets puts and deletions, and otherwise only deletions.</summary>
        public static async Task<ShortHistory> FillAsync(IKeyValueStore store, string prefix, int seed)
        {
            ShortHistory history = new(store, prefix, seed);
            await history.WriteAsync([.. Enumerable.Range(0, KeyCount).Select(index => ($"{prefix}{2 * index:D2}", (string?)"0"))]);
            return history;
        }

        public string[] StateAt(long revision) => _states.Last(state => state.Revision <= revision).Pairs;

        public void AssertExisted(MirrorView view) => Assert.Equal(
            StateAt(view.Revision), view.Items.Values.Select(static pair => $"{pair.KeyText}={pair.ValueText}").Order(StringComparer.Ordinal));

        async IAsyncEnumerable<KeyValue> IKeyValueStore.EnumerateAsync(
            KeyRange range, RangeOptions? options, [EnumeratorCancellation] CancellationToken cancellationToken)
        {
            RangeOptions pages = new() { Revision = options?.Revision ?? 0, PageSize = PageSize };
            int count = 0;
            await foreach (KeyValue pair in _store.EnumerateAsync(range, pages, cancellationToken))
            {
                Assert.True(++PairsRead < 3 * KeyCount, "The range is read again and again.");
                yield return pair;
                if (++count % PageSize == 0)
                    await ChangeAndCompactAsync();
            }
            _readEnded.TrySetResult();
        }

        async IAsyncEnumerable<WatchBatch> IKeyValueStore.WatchAsync(
            KeyRange range, WatchOptions? options, [EnumeratorCancellation] CancellationToken cancellationToken)
        {
            Channel<WatchBatch> link = Channel.CreateUnbounded<WatchBatch>();
            using CancellationTokenSource stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            Interlocked.Increment(ref _watchCount);
            Task receiving = ReceiveAsync();
            try
            {
                if (DelaysEvents)
                    await _readEnded.Task.WaitAsync(cancellationToken);
                await foreach (WatchBatch batch in link.Reader.ReadAllAsync(cancellationToken))
                {
                    // Gives the mirror the chance to publish too early.
                    for (int turn = 0; DelaysEvents && turn < 20; turn++)
                        await Task.Yield();
                    yield return batch;
                }
            }
            finally
            {
                await stop.CancelAsync();
                await receiving;
            }

            async Task ReceiveAsync()
            {
                try
                {
                    WatchOptions withoutProgress = new() { FromRevision = options!.FromRevision };
                    await foreach (WatchBatch batch in _store.WatchAsync(range, withoutProgress, stop.Token))
                    {
                        foreach (IGrouping<long, WatchEvent> events in batch.Events.GroupBy(static change => change.Revision))
                            link.Writer.TryWrite(new WatchBatch { Revision = events.Key, Events = [.. events] });
                        Volatile.Write(ref _watchedRevision, batch.Revision);
                    }
                }
                catch (Exception error)
                {
                    Interlocked.Decrement(ref _watchCount);
                    link.Writer.Complete(error);
                }
            }
        }

        private async Task ChangeAndCompactAsync()
        {
            if (seed != 0)
            {
                string existing = _state.Keys.ElementAt(_random.Next(_state.Count));
                await WriteAsync([(existing, null)]);
                if (seed % 2 == 1)
                    await WriteAsync([($"{prefix}{_random.Next(2 * KeyCount):D2}", $"{PairsRead}")]);
                // The history is short, but long enough for a watch that is open.
                await Until.True(
                    () => Volatile.Read(ref _watchCount) == 0 || Volatile.Read(ref _watchedRevision) >= LastChange, "the watch has the change");
            }
            await _store.CompactAsync((await _store.PutAsync("elsewhere", "")).Revision);
        }

        private async Task WriteAsync((string Key, string? Value)[] changes)
        {
            TransactionResult result = await _store.TransactAsync(Transaction.Always(
                [.. changes.Select(static change => change.Value is null ? Operation.Delete(change.Key) : Operation.Put(change.Key, change.Value))]));
            foreach ((string key, string? value) in changes)
            {
                if (value is null)
                    _state.Remove(key);
                else
                    _state[key] = value;
            }
            _states.Add((result.Revision, [.. _state.Select(static pair => $"{pair.Key}={pair.Value}")]));
        }
    }

    [JsonSerializable(typeof(int))]
    private sealed partial class HistoryJson : JsonSerializerContext;
}
