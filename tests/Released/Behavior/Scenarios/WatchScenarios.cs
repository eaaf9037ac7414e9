using RaftKv.Client;
using RaftKv.Watch;

namespace RaftKv.Released.Behavior;

internal static class WatchScenarios
{
    public static async Task HistoryAsync(Observer see)
    {
        await using TestStore test = await TestStore.OpenAsync(see);
        IKeyValueStore store = test.Store;
        await store.PutAsync("w/a", "1");
        await store.PutAsync("other", "1");
        await store.TransactAsync(Transaction.Always(Operation.Put("w/b", "2"), Operation.Put("w/a", "3")));
        await store.DeleteAsync(KeyRange.Prefix("w/"));

        await see.CallAsync("watch", () => EventsAsync(new WatchOptions { FromRevision = 1 }, 5));
        await see.CallAsync("watch with previous", () => EventsAsync(new WatchOptions { FromRevision = 4, IncludePrevious = true }, 4));
        await see.CallAsync("watch deletes", () => EventsAsync(new WatchOptions { FromRevision = 1, ExcludePuts = true }, 2));
        ValueTask<List<WatchEvent>> puts = EventsAsync(new WatchOptions { FromRevision = 5, ExcludeDeletes = true }, 1);
        await store.PutAsync("w/c", "4");
        see.Note("watch puts as they happen", await puts);
        await see.CallAsync("watch with a canceled token", () => store.WatchAsync(KeyRange.All, null, new CancellationToken(true)).ToListAsync());

        await see.CallAsync("compact", () => store.CompactAsync(4));
        await see.CallAsync("compact again", () => store.CompactAsync(4));
        await see.CallAsync("compact the future", () => store.CompactAsync(100));
        await see.CallAsync("get at the compaction", () => store.GetAsync("w/a", new ReadOptions { Revision = 4 }));
        await see.CallAsync("get before the compaction", () => store.GetAsync("w/a", new ReadOptions { Revision = 3 }));
        await see.CallAsync("get in the future", () => store.GetAsync("w/a", new ReadOptions { Revision = 100 }));
        await see.CallAsync("watch from the compaction", () => EventsAsync(new WatchOptions { FromRevision = 4 }, 1));
        await see.CallAsync("watch from before the compaction", () => EventsAsync(new WatchOptions { FromRevision = 2 }, 1));

        // Where one batch ends and the next begins depends on timing.
        ValueTask<List<WatchEvent>> EventsAsync(WatchOptions options, int count) =>
            store.WatchAsync(KeyRange.Prefix("w/"), options).SelectMany(batch => batch.Events).Take(count).ToListAsync();
    }

    public static async Task ViewsAsync(Observer see)
    {
        await using TestStore test = await TestStore.OpenAsync(see);
        IKeyValueStore store = test.Store;
        await store.PutAsync("v/a", "1");
        await store.PutAsync("v/b", "no number");
        await using PrefixView<int> view = await store.OpenViewAsync("v/", Json.Default.Int32);
        await using Mirror mirror = await Mirror.OpenAsync(store, KeyRange.Prefix("v/"));
        see.Note("view", Text(view.Current));

        long revision = (await store.TransactAsync(Transaction.Always(Operation.Delete("v/a"), Operation.Put("v/b", "2")))).Revision;
        see.Note("view after a change", Text(await view.WaitAsync(revision)));
        see.Note("mirror after a change", (await mirror.WaitAsync(revision)).Items.Values);

        static string Text(PrefixSnapshot<int> snapshot) =>
            $"at {snapshot.Revision}, items {Describe.Value(snapshot.Items)}, unreadable {Describe.Value(snapshot.Unreadable.Keys)}";
    }
}
