using System.Text;
using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;
using RaftKv.Objects;

namespace RaftKv.Client.Tests.Ambient;

/// <summary>Each callback records the user and culture that it sees, and then sets others, which nobody may see afterwards.</summary>
/// <remarks>The class has its own server, because leases expire there after a test has ended.</remarks>
public sealed class CallbackContextTests(Homes homes) : IClassFixture<Homes>
{
    private static readonly LockOptions Patient = new() { TimeToLive = Homes.LeaseTime, WaitTimeout = Until.WaitLimit };
    private static readonly string[] Users = ["ada", "bob", "eve"];

    private readonly ContextRecorder _recorder = new();

    public static TheoryData<Home, string> Callbacks => OwnStores.Rows(
        ["update", "transaction", "view converter", "lost token", "lock", "semaphore", "counter", "queue", "barrier", "renewal"],
        ["query", "serializable query", "followed query", "commands", "leader handler"]);

    [Theory, MemberData(nameof(Callbacks))]
    public async Task A_callback_sees_only_the_context_that_it_works_for_and_leaves_nothing_behind(Home home, string kind)
    {
        IKeyValueStore store = await homes.OpenUnusedAsync(home);
        await using IAsyncDisposable owner = (IAsyncDisposable)store;

        await Task.WhenAll(Users.Select(async user =>
        {
            ContextRecorder.User.Value = user;
            await UseAsync(store, kind, user);
        }));

        _recorder.AssertExpectedContexts();
    }

    private int Observe(string? expectedUser) => _recorder.Observe(expectedUser);

    private async Task UseAsync(IKeyValueStore store, string kind, string user)
    {
        IKeyValueStore decorated = TenantRouter.Around(store, _ =>
        {
            Observe(user);
            return store;
        });
        await (kind switch
        {
            "update" => decorated.UpdateAsync(kind, CallbackConverter.TypeInfo(), number => number + Observe(user)).AsTask(),
            "transaction" => store.TransactAsync(async keys => keys.Put(kind, $"{await keys.GetAsync(kind)}{Observe(user)}")).AsTask(),
            "view converter" => FollowViewAsync(store, user),
            "lost token" => LoseLockAsync(store, user),
            "lock" => (await decorated.Locks.AcquireAsync(kind, Patient)).DisposeAsync().AsTask(),
            "semaphore" => (await decorated.Semaphores.AcquireAsync(kind, 1, Patient)).DisposeAsync().AsTask(),
            "counter" => decorated.Counters.AddAsync(kind).AsTask(),
            "queue" => Task.WhenAll(decorated.Queues.TakeAsync(kind, Patient).AsTask(), decorated.Queues.EnqueueAsync(kind, new byte[1]).AsTask()),
            "barrier" => decorated.Barriers.SignalAndWaitAsync(kind, Users.Length, Patient).AsTask(),
            "renewal" => StayRegisteredAsync(decorated, user),
            "leader handler" => HandleLeaderAsync((KeyValueStore)store),
            _ => UseObjectAsync((KeyValueStore)store, kind, user),
        });
    }

    private async Task FollowViewAsync(IKeyValueStore store, string user)
    {
        await using PrefixView<int> view = await store.OpenViewAsync($"view/{user}/", CallbackConverter.TypeInfo(() => Observe(user)));
        for (int i = 0; i < 2; i++)
            await view.WaitAsync((await store.PutAsync($"view/{user}/{i}", "1")).Revision);
    }

    private async Task LoseLockAsync(IKeyValueStore store, string user)
    {
        TaskCompletionSource<int> called = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await using (LockHandle held = await store.Locks.AcquireAsync("lost", Patient))
            held.Lost.Register(() => called.SetResult(Observe(user)));
        await called.Task;
    }

    private async Task StayRegisteredAsync(IKeyValueStore store, string user)
    {
        await using ServiceRegistration registration =
            await store.Services.RegisterAsync("renewed", default, new HoldOptions { TimeToLive = TimeSpan.FromSeconds(2) });
        // The grant, the write, the read and watch of the key, and then a keep-alive.
        await Until.True(() => _recorder.Calls.Count(call => call.Expected == user) >= 5, "the lease is renewed");
    }

    private Task HandleLeaderAsync(KeyValueStore store)
    {
        EventHandler<Node.LeaderChange> handler = (_, _) => Observe(null);
        store.LeaderChanged += handler + handler;
        return Until.True(() => _recorder.Calls.Count >= 2, "the handlers are called");
    }

    private async Task UseObjectAsync(KeyValueStore store, string kind, string user)
    {
        CallbackSerializer serializer = new(call => _ = kind == "commands" ? Observe(call == "WriteCommand" ? user : null) : 0);
        using ReplicatedObject<StringBuilder> replica = store.OpenObject(user, serializer);
        await Task.WhenAll(Enumerable.Range(0, 3).Select(_ => replica.ExecuteAsync(serializer.Command()).AsTask()));
        // After a command has thrown, the next query rebuilds the state on its caller's thread.
        await Assert.ThrowsAsync<InvalidOperationException>(() => replica.ExecuteAsync(serializer.Command(throws: true)).AsTask());
        for (int i = 0; i < 3; i++)
        {
            _ = kind == "followed query"
                ? await replica.FollowAsync(_ => Observe(user)).FirstAsync()
                : await replica.QueryAsync(_ => Observe(user), serializable: kind != "query");
        }
        await replica.SnapshotAsync();
    }
}
