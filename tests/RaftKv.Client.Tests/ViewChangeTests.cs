using System.Runtime.CompilerServices;
using System.Text.Json.Serialization;
using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Client.Tests;

/// <summary>The revisions of a view's items, and the changes between its snapshots.</summary>
public sealed partial class ViewChangeTests(Homes homes)
{
    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task A_snapshot_has_the_revision_of_each_item_and_the_changes_since_any_earlier_snapshot(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        long created = await WriteAsync(store, "changes/", "a=1 b=2 c=3 d=4");
        await using PrefixView<int> view = await store.OpenViewAsync("changes/", ChangeJson.Default.Int32);
        PrefixSnapshot<int> first = view.Current;

        await WriteAsync(store, "changes/", "a e=5 f=6");
        await WriteAsync(store, "changes/", "c={ f");
        long updated = (await store.UpdateWithRevisionAsync("changes/b", ChangeJson.Default.Int32, static old => old * 10)).Revision;
        PrefixSnapshot<int> last = await view.WaitAsync(updated);

        Assert.Equal("a:>1 b:>2 c:>3 d:>4", Describe(first.ChangesSince(null)));
        Assert.Equal("a:1> b:2>20 c:3> e:>5", Describe(last.ChangesSince(first)));
        Assert.Empty(last.ChangesSince(last));
        Assert.Equal((updated, created), (last.GetItem("b")!.ModRevision, last.GetItem("d")!.ModRevision));
        Assert.Null(last.GetItem("a"));
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task A_follower_gets_only_the_differences_after_the_view_has_read_its_prefix_again(Home home)
    {
        PausedWatch store = new(await homes.OpenAsync(home));
        await WriteAsync(store, "reload/", "a=1 b=2 c=3 d={ e={");
        await using PrefixView<int> view = await store.OpenViewAsync("reload/", ChangeJson.Default.Int32);
        await using IAsyncEnumerator<PrefixSnapshot<int>> snapshots = view.FollowAsync().GetAsyncEnumerator();
        await snapshots.MoveNextAsync();
        PrefixSnapshot<int> before = snapshots.Current;

        await WriteAsync(store, "reload/", "a b=20 d f=6");
        await store.CompactAsync((await store.PutAsync("elsewhere", "")).Revision);
        store.Resumed.SetResult();
        await snapshots.MoveNextAsync();

        Assert.Equal("a:1> b:2>20 f:>6", Describe(snapshots.Current.ChangesSince(before)));
        Assert.Same(before.GetItem("c"), snapshots.Current.GetItem("c"));
        Assert.Equal(["e"], snapshots.Current.Unreadable.Keys);
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task Idle_views_and_mirrors_reach_past_and_future_revisions_of_other_keys(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        await using PrefixView<int> view = await store.OpenViewAsync("idle/", ChangeJson.Default.Int32);
        await using Mirror mirror = await Mirror.OpenAsync(store, KeyRange.Prefix("idle/"));
        await store.PutAsync("elsewhere", "");
        await store.PutAsync("elsewhere", "");
        long past = (await store.PutAsync("elsewhere", "")).Revision;

        Assert.InRange((await view.WaitAsync(past).WaitAsync(Until.WaitLimit)).Revision, past, long.MaxValue);
        Task<MirrorView> future = mirror.WaitAsync(past + 2);
        await store.PutAsync("elsewhere", "");
        await store.PutAsync("elsewhere", "");
        Assert.InRange((await future.WaitAsync(Until.WaitLimit)).Revision, past + 2, long.MaxValue);
    }

    [Fact]
    public void Random_edits_and_reloads_give_the_items_and_changes_of_a_plain_dictionary()
    {
        Random random = new(1);
        SortedDictionary<string, KeyValue> pairs = new(StringComparer.Ordinal);
        List<(PrefixSnapshot<int> Snapshot, Dictionary<string, KeyValue> Pairs)> states = [(PrefixSnapshot<int>.Empty, [])];
        for (int revision = 1; revision <= 600; revision++)
        {
            string name = $"{random.Next(100)}";
            // Revisions repeat, as they can after a restore.
            KeyValue? pair = random.Next(3) == 0 ? null : Pair(name, value: revision, modRevision: revision % 2);
            if (pair is null)
                pairs.Remove(name);
            else
                pairs[name] = pair;
            PrefixSnapshot<int> snapshot = random.Next(4) == 0
                ? Reload(states[^1].Snapshot, pairs.Values)
                : Apply(states[^1].Snapshot, new RangeUpdate(revision, [(name, pair)], Events: []));
            (PrefixSnapshot<int> earlier, Dictionary<string, KeyValue> earlierPairs) = states[^random.Next(1, Math.Min(states.Count, 40) + 1)];
            states.Add((snapshot, new(pairs)));

            Assert.Equal(pairs.Select(static item => $"{item.Key}={item.Value.ValueText}"), snapshot.Items.Select(static i => $"{i.Key}={i.Value}"));
            Assert.Equal(pairs.Count, snapshot.Items.Count);
            IEnumerable<string> expected = pairs.Keys.Union(earlierPairs.Keys).Order(StringComparer.Ordinal)
                .Where(key => earlierPairs.GetValueOrDefault(key) != pairs.GetValueOrDefault(key))
                .Select(key => $"{key}:{earlierPairs.GetValueOrDefault(key)?.ValueText}>{pairs.GetValueOrDefault(key)?.ValueText}");
            Assert.Equal(string.Join(' ', expected), Describe(snapshot.ChangesSince(earlier)));
        }
    }

    [Fact]
    public void Comparing_snapshots_across_a_reload_visits_few_of_the_unchanged_items()
    {
        List<KeyValue> pairs = [.. Enumerable.Range(0, 4000).Select(static index => Pair($"{index:D4}", index, modRevision: 1))];
        PrefixSnapshot<int> before = Reload(PrefixSnapshot<int>.Empty, pairs);
        pairs[100] = Pair("0100", -1, modRevision: 2);
        pairs[2047] = Pair("3000a", -2, modRevision: 2);
        PrefixSnapshot<int> after = Reload(before, pairs);

        Assert.Equal("0100:100>-1 2047:2047> 3000a:>-2", Describe(after.ChangesSince(before)));
        Assert.InRange(ViewTree<int>.Align(TreeOf(before), TreeOf(after)).Count(), 3, 150);

        static ViewTree<int>? TreeOf(PrefixSnapshot<int> snapshot) => ((ViewItems<int>)snapshot.Items).Tree;
    }

    private static KeyValue Pair(string name, int value, long modRevision) =>
        new() { Key = KeyRange.ToUtf8(name), Value = KeyRange.ToUtf8($"{value}"), CreateRevision = 1, ModRevision = modRevision, Version = 1 };

    private static PrefixSnapshot<int> Reload(PrefixSnapshot<int> snapshot, IEnumerable<KeyValue> pairs) =>
        Apply(snapshot, new RangeUpdate(1, pairs.Select(static pair => (pair.KeyText, (KeyValue?)pair)), Events: null));

    private static PrefixSnapshot<int> Apply(PrefixSnapshot<int> snapshot, RangeUpdate update) => snapshot.Apply(
        update, static (name, pair) => ViewItem<int>.Create(name, pair, ChangeJson.Default.Int32, isShared: true), static (_, error) => throw error);

    private static string Describe(IEnumerable<ViewChange<int>> changes) =>
        string.Join(' ', changes.Select(static change => $"{change.Name}:{change.Previous?.Value}>{change.Current?.Value}"));

    // A name without a value is a deletion.
    private static async Task<long> WriteAsync(IKeyValueStore store, string prefix, string edits) => (await store.TransactAsync(Transaction.Always(
    [
        .. edits.Split(' ').Select(edit => edit.Split('=') is [var name, var value]
            ? Operation.Put(prefix + name, value)
            : Operation.Delete(prefix + edit)),
    ]))).Revision;

    private sealed class PausedWatch(IKeyValueStore store) : Interposed(store), IKeyValueStore
    {
        public TaskCompletionSource Resumed { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        async IAsyncEnumerable<WatchBatch> IKeyValueStore.WatchAsync(
            KeyRange range, WatchOptions? options, [EnumeratorCancellation] CancellationToken cancellationToken)
        {
            await Resumed.Task.WaitAsync(cancellationToken);
            await foreach (WatchBatch batch in WatchAsync(range, options, cancellationToken))
                yield return batch;
        }
    }

    [JsonSerializable(typeof(int))]
    private sealed partial class ChangeJson : JsonSerializerContext;
}
