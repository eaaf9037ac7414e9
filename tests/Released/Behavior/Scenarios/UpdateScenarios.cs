namespace RaftKv.Released.Behavior;

internal static class UpdateScenarios
{
    public static async Task UpdatesAsync(Observer see)
    {
        await using TestStore test = await TestStore.OpenAsync(see);
        IKeyValueStore store = test.Store;
        await see.CallAsync("create", () => store.UpdateAsync("n", Json.Default.Int32, number => number + 1));
        await see.CallAsync("leave unchanged", () => store.UpdateAsync("n", Json.Default.Int32, number => number));
        await see.CallAsync("function throws", () => store.UpdateAsync("n", Json.Default.Int32, _ => throw new FormatException()));
        await see.CallAsync("value of another type", () => store.UpdateAsync("n", Json.Default.String, text => text + "x"));
        await see.CallAsync("canceled", () => store.UpdateAsync("n", Json.Default.Int32, _ => 9, new CancellationToken(true)));
        await see.CallAsync("stored", () => store.GetAsync("n"));

        List<int> inputs = [];
        await store.UpdateAsync("n", Json.Default.Int32, number =>
        {
            inputs.Add(number);
            if (inputs.Count == 1)
                store.PutAsync("n", "10").AsTask().Wait();
            return number + 1;
        });
        see.Note("first and last input around a conflict", (int[])[inputs[0], inputs[^1]]);
        int[] results = await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => store.UpdateAsync("n", Json.Default.Int32, n => n + 1).AsTask()));
        see.Note("concurrent results", results.Order());
        await see.CallAsync("stored after concurrent updates", () => store.GetAsync("n"));

        await store.PutAsync("leased", "\"a\"", new PutOptions { Lease = (await store.Leases.GrantAsync(Wait.Limit)).Id });
        await store.UpdateAsync("leased", Json.Default.String, text => text + "b");
        await see.CallAsync("keeps the lease", () => store.GetAsync("leased"));
        await see.CallAsync("delete", () => store.UpdateAsync("leased", Json.Default.String, _ => null));
        await see.CallAsync("deleted", () => store.GetAsync("leased"));
    }

    /// <summary>Four functions block. The store's timers stand still, so a caller that waits for those functions waits until they return.</summary>
    public static async Task BlockedFunctionsAsync(Observer see)
    {
        await using FrozenStore frozen = await FrozenStore.OpenAsync();
        IKeyValueStore store = frozen.Store;
        (TaskCompletionSource entered, TaskCompletionSource unblocked) = (Wait.Signal(), Wait.Signal());
        Task<int>[] blocked = [.. Enumerable.Range(0, 4).Select(_ => UpdateAsync("n", number =>
        {
            entered.TrySetResult();
            unblocked.Task.Wait();
            return number + 1;
        }))];
        await entered.Task;

        // Updates of another key measure the wait, so it grows with the machine's load.
        Task<int> fifth = UpdateAsync("n", number => number + 1);
        await Wait.UntilAsync(async () => fifth.IsCompleted || await UpdateAsync("rounds", number => number + 1) == 100);
        see.Note("a fifth caller", fifth.IsCompleted ? "returns" : "waits for the blocked functions");
        unblocked.SetResult();
        Task<int[]> results = Task.WhenAll([fifth, .. blocked]);
        await frozen.ThawUntilAsync(results);
        see.Note("results", (await results).Order());

        Task<int> UpdateAsync(string key, Func<int, int> update) => Task.Run(() => store.UpdateAsync(key, Json.Default.Int32, update).AsTask());
    }

    public static async Task CountersAsync(Observer see)
    {
        await using TestStore test = await TestStore.OpenAsync(see);
        Counters counters = test.Store.Counters;
        await see.CallAsync("get a missing counter", () => counters.GetAsync("c"));
        await see.CallAsync("add", () => counters.AddAsync("c"));
        await see.CallAsync("subtract", () => counters.AddAsync("c", -5));
        await see.CallAsync("overflow", () => counters.AddAsync("c", long.MinValue));
        await see.CallAsync("stored", () => test.Store.GetAsync("c"));
        see.Note("concurrent results", (await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => counters.AddAsync("c").AsTask()))).Order());
        await test.Store.PutAsync("text", "no number");
        await see.CallAsync("add to text", () => counters.AddAsync("text"));
        await see.CallAsync("get text", () => counters.GetAsync("text"));
    }
}
