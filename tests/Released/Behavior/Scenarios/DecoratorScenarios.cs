using System.Collections.Concurrent;

namespace RaftKv.Released.Behavior;

/// <summary>A decorator routes each request to the store of the tenant that an <see cref="AsyncLocal{T}"/> names.</summary>
internal static class DecoratorScenarios
{
    public static async Task TenantQueuesAsync(Observer see)
    {
        await using TestStore first = await TestStore.OpenAsync(see);
        await using TestStore second = await TestStore.OpenAsync(see);
        await using TestStore third = await TestStore.OpenAsync(see);
        TestStore[] tenants = [first, second, third];
        AsyncLocal<int> tenant = new();
        InterceptingStore store = new(first.Store) { Route = () => tenants[tenant.Value].Store };

        see.Note("counters", await ForEachTenantAsync(async () => await store.Counters.AddAsync($"count{tenant.Value}", 10 + tenant.Value)));
        await ForEachTenantAsync(async () => await store.PutAsync("name", $"tenant {tenant.Value}"));
        see.Note("optimistic reads", await ForEachTenantAsync(async () => await store.TransactAsync(async read => await read.GetAsync("name"))));
        see.Note("taken items", await ForEachTenantAsync(async () =>
        {
            await QueueScenarios.EnqueueAsync(store.Queues, "q", $"item of {tenant.Value}");
            return (await store.Queues.TakeAsync("q", QueueScenarios.AtOnce))?.ValueText;
        }));

        async Task<List<object?>> ForEachTenantAsync(Func<Task<object?>> call)
        {
            List<object?> results = [];
            for (tenant.Value = 0; results.Count < tenants.Length; tenant.Value = results.Count % tenants.Length)
                results.Add(await call());
            return results;
        }
    }

    /// <summary>Three tenants add to the same counter at once. No request is sent until all have called.</summary>
    public static async Task TenantCountersAsync(Observer see)
    {
        await using TestStore first = await TestStore.OpenAsync(see);
        await using TestStore second = await TestStore.OpenAsync(see);
        await using TestStore third = await TestStore.OpenAsync(see);
        TestStore[] tenants = [first, second, third];
        AsyncLocal<int> tenant = new();
        TaskCompletionSource allHaveCalled = Wait.Signal();
        InterceptingStore store = new(first.Store) { Route = () => tenants[tenant.Value].Store, BeforeRequest = () => allHaveCalled.Task };

        Task additions = Task.WhenAll(Enumerable.Range(0, tenants.Length).Select(async own =>
        {
            tenant.Value = own;
            await store.Counters.AddAsync("count", own + 1);
        }));
        allHaveCalled.SetResult();
        await additions;
        see.Note("stored counters", await Task.WhenAll(tenants.Select(own => own.Store.Counters.GetAsync("count").AsTask())));
    }

    /// <summary>Two tenants update the same key at once. No request is sent until both have called, and no timer of the library fires.</summary>
    public static async Task TenantUpdatesAsync(Observer see)
    {
        await using FrozenStore first = await FrozenStore.OpenAsync();
        await using TestStore second = await TestStore.OpenAsync(see);
        await first.Store.PutAsync("owner", "ada", Json.Default.String);
        await second.Store.PutAsync("owner", "bob", Json.Default.String);
        AsyncLocal<IKeyValueStore> tenant = new();
        TaskCompletionSource bothHaveCalled = Wait.Signal();
        InterceptingStore store = new(first.Store) { Route = () => tenant.Value!, BeforeRequest = () => bothHaveCalled.Task };

        Task<string>[] updates = [UpdateAsync(first.Store), UpdateAsync(second.Store)];
        bothHaveCalled.SetResult();
        see.Note("first tenant", await updates[0]);
        see.Note("second tenant", await updates[1]);

        async Task<string> UpdateAsync(IKeyValueStore own)
        {
            tenant.Value = own;
            ConcurrentQueue<string?> inputs = new();
            string? result = await store.UpdateAsync("owner", Json.Default.String, owner =>
            {
                inputs.Enqueue(owner);
                return owner + "!";
            });
            return $"first sees {Describe.Value(inputs.First())}, returns {result}";
        }
    }
}
