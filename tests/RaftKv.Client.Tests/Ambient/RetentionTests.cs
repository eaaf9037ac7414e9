using System.Text;
using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;
using RaftKv.Objects;
using RaftKv.Watch;

namespace RaftKv.Client.Tests.Ambient;

/// <summary>What an application has disposed of or dropped can be collected, while its store and the calling context live on.</summary>
public sealed class RetentionTests(Homes homes) : IClassFixture<Homes>
{
    private static readonly AsyncLocal<object> RequestScope = new();
    private static readonly LockOptions Patient = new() { TimeToLive = Homes.LeaseTime, WaitTimeout = Until.WaitLimit };

    public static TheoryData<Home, string> Kinds => OwnStores.Rows(
        ["decorator", "store", "lock", "semaphore", "leadership", "registration", "queue item", "view", "mirror", "watch"],
        ["object", "watch set", "range reader", "image"]);

    [Long]
    [Theory, MemberData(nameof(Kinds))]
    public async Task A_finished_object_and_its_callers_state_are_collected_while_the_store_lives(Home home, string kind)
    {
        IKeyValueStore store = await homes.OpenUnusedAsync(home);
        await using IAsyncDisposable owner = (IAsyncDisposable)store;

        WeakReference scope = await Task.Run(async () =>
        {
            RequestScope.Value = new object();
            await UseAsync(store, home, kind);
            return new WeakReference(RequestScope.Value);
        });
        await using LockHandle neighbor = await store.Locks.AcquireAsync("neighbor", Patient);
        WeakReference finished = await Task.Run(async () => new WeakReference(await UseAsync(store, home, kind)));

        await Garbage.UntilCollectedAsync(finished, $"the {kind}");
        await Garbage.UntilCollectedAsync(scope, "the state of the first caller");
    }

    private async Task<object> UseAsync(IKeyValueStore store, Home home, string kind)
    {
        KeyRange keys = KeyRange.Prefix(kind);
        object used = kind switch
        {
            "decorator" => await CoordinateAsync(TenantRouter.Around(store)),
            "store" => ((IKeyValueStoreDecorator)await CoordinateAsync(TenantRouter.Around(await homes.OpenUnusedAsync(home)))).InnerStore,
            "lock" => await store.Locks.AcquireAsync(kind, Patient),
            "semaphore" => await store.Semaphores.AcquireAsync(kind, 2, Patient),
            "leadership" => await store.Elections.LeadAsync(kind, default, Patient).FirstAsync(),
            "registration" => await store.Services.RegisterAsync(kind, default, Patient),
            "queue item" => await TakeItemAsync(store),
            "view" => await store.OpenViewAsync(kind, CallbackConverter.TypeInfo()),
            "mirror" => await Mirror.OpenAsync(store, keys),
            "watch" => await WatchAsync(store),
            "object" => await UseObjectAsync((KeyValueStore)store),
            "watch set" => ((KeyValueStore)store).OpenWatches(),
            "range reader" => await ((KeyValueStore)store).OpenRangeAsync(keys),
            _ => await ((KeyValueStore)store).OpenImageAsync(),
        };
        (used as WatchSet)?.Add(1, keys);
        (used as IDisposable)?.Dispose();
        await ((used as IAsyncDisposable)?.DisposeAsync() ?? default);
        // The library never refers to a hold itself, but to its entry.
        return (used as Hold)?.WaitEntry ?? used;
    }

    private static async Task<IKeyValueStore> CoordinateAsync(IKeyValueStore store)
    {
        await store.Counters.AddAsync("count");
        await store.UpdateAsync("number", CallbackConverter.TypeInfo(), static number => number + 1);
        await store.Barriers.SignalAndWaitAsync("barrier", 1, Patient);
        await store.Queues.GetStatusAsync("queue");
        await using LockHandle held = await store.Locks.AcquireAsync("job", Patient);
        return store;
    }

    private static async Task<object> TakeItemAsync(IKeyValueStore store)
    {
        await store.Queues.EnqueueAsync("queue", new byte[1]);
        return (await store.Queues.TakeAsync("queue", Patient))!;
    }

    private static async Task<object> WatchAsync(IKeyValueStore store)
    {
        WatchOptions options = new() { FromRevision = (await store.PutAsync("watched", "")).Revision + 1 };
        IAsyncEnumerator<WatchBatch> watch = store.WatchAsync(KeyRange.Single("watched"), options).GetAsyncEnumerator();
        await Task.WhenAll(watch.MoveNextAsync().AsTask(), store.PutAsync("watched", "").AsTask());
        return watch;
    }

    private static async Task<object> UseObjectAsync(KeyValueStore store)
    {
        CallbackSerializer serializer = new(static _ => { });
        using ReplicatedObject<StringBuilder> replica = store.OpenObject("object", serializer);
        await replica.ExecuteAsync(serializer.Command());
        return (await replica.QueryAsync(static state => new[] { state }))[0];
    }
}
