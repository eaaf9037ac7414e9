namespace RaftKv.Released.Behavior;

internal static class KeyScenarios
{
    public static async Task KeysAsync(Observer see)
    {
        await using TestStore test = await TestStore.OpenAsync(see);
        IKeyValueStore store = test.Store;
        await see.CallAsync("get a missing key", () => store.GetAsync("a"));
        await see.CallAsync("put", () => store.PutAsync("a", "1"));
        await see.CallAsync("put again", () => store.PutAsync("a", "2"));
        await see.CallAsync("put with previous", () => store.PutAsync("a", "3", new PutOptions { ReturnPrevious = true }));
        await see.CallAsync("get", () => store.GetAsync("a"));
        await see.CallAsync("get serializable", () => store.GetAsync("a", new ReadOptions { Serializable = true }));
        await see.CallAsync("get at a revision", () => store.GetAsync("a", new ReadOptions { Revision = 2 }));
        await see.CallAsync("put that keeps the value", () => store.PutAsync("a", "", new PutOptions { KeepsValue = true }));
        await see.CallAsync("get the kept value", () => store.GetAsync("a"));
        await see.CallAsync("keep the value of a missing key", () => store.PutAsync("b", "", new PutOptions { KeepsValue = true }));
        await see.CallAsync("delete", () => store.DeleteAsync("a", new DeleteOptions { ReturnPrevious = true }));
        await see.CallAsync("delete a missing key", () => store.DeleteAsync("a"));
        await store.PutAsync("a", "");
        await see.CallAsync("get a recreated empty key", () => store.GetAsync("a"));
        await store.PutAsync(new byte[] { 0, 255 }, new byte[] { 254, 0 });
        await store.PutAsync("ä", "ö");
        await store.PutAsync("json", "<text>", Json.Default.String);
        await see.CallAsync("all keys", () => store.RangeAsync(KeyRange.All));
        await see.CallAsync("read JSON", async () => (await store.GetAsync("json"))!.ValueAs(Json.Default.String));
        await see.CallAsync("read JSON of another type", async () => (await store.GetAsync("json"))!.ValueAs(Json.Default.Int32));
        string large = string.Join(',', Enumerable.Range(0, 20_000));
        await store.PutAsync("large", large);
        see.Note("a large value is unchanged", (await store.GetAsync("large"))!.ValueText == large);
    }

    public static async Task RangesAsync(Observer see)
    {
        await using TestStore test = await TestStore.OpenAsync(see);
        IKeyValueStore store = test.Store;
        foreach ((string key, string value) in ((string, string)[])[("r/c", "1"), ("r/a", "9"), ("r/b", "3"), ("r/a", "2"), ("r0", "4"), ("r", "5")])
            await store.PutAsync(key, value);
        KeyRange prefix = KeyRange.Prefix("r/");

        await see.CallAsync("prefix", () => store.RangeAsync(prefix));
        await see.CallAsync("between", () => store.RangeAsync(KeyRange.Between("r/a", "r/c")));
        await see.CallAsync("between reversed bounds", () => store.RangeAsync(KeyRange.Between("r/c", "r/a")));
        await see.CallAsync("from", () => store.RangeAsync(KeyRange.From("r/c")));
        await see.CallAsync("empty prefix", () => store.CountAsync(KeyRange.Prefix("")));
        await see.CallAsync("limit", () => store.RangeAsync(prefix, new RangeOptions { Limit = 2 }));
        await see.CallAsync("limit of exactly all", () => store.RangeAsync(prefix, new RangeOptions { Limit = 3, KeysOnly = true }));
        await see.CallAsync("count only", () => store.RangeAsync(prefix, new RangeOptions { CountOnly = true }));
        await see.CallAsync("at a revision", () => store.RangeAsync(prefix, new RangeOptions { Revision = 3 }));
        await see.CallAsync("modified between", () => store.RangeAsync(prefix, new RangeOptions { ModRevisionMin = 3, ModRevisionMax = 4 }));
        await see.CallAsync("created between", () => store.RangeAsync(prefix, new RangeOptions { CreateRevisionMin = 3, CreateRevisionMax = 3 }));
        foreach (SortBy sortBy in (SortBy[])[SortBy.Key, SortBy.Version, SortBy.CreateRevision, SortBy.ModRevision, SortBy.Value])
        {
            await see.CallAsync($"sorted by {sortBy}", () => KeysAsync(new RangeOptions { SortBy = sortBy }));
            await see.CallAsync($"last by {sortBy}", () => KeysAsync(new RangeOptions { SortBy = sortBy, Descending = true, Limit = 2 }));
        }

        List<string> enumerated = [];
        await foreach (KeyValue pair in store.EnumerateAsync(prefix, new RangeOptions { PageSize = 1 }))
        {
            enumerated.Add(pair.KeyText);
            await store.PutAsync("r/d", "added");
        }

        see.Note("enumerate while keys are added", enumerated);
        await see.CallAsync("enumerate backward", () =>
            store.EnumerateAsync(prefix, new() { Descending = true, Limit = 3, PageSize = 2 }).ToListAsync());
        await see.CallAsync("count", () => store.CountAsync(prefix));
        await see.CallAsync("delete", () => store.DeleteAsync(prefix, new DeleteOptions { ReturnPrevious = true }));

        async ValueTask<IEnumerable<string>> KeysAsync(RangeOptions options) =>
            (await store.RangeAsync(prefix, options)).Items.Select(pair => pair.KeyText);
    }
}
