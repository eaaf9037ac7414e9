using System.Net;
using RaftKv.Node.Tests.Support;

namespace RaftKv.Released.Behavior;

/// <summary>An embedded store whose timers stand still while it is open, so that no timeout of the library can change an observation.</summary>
internal sealed class FrozenStore(KeyValueStore store, ManualTime clock) : IAsyncDisposable
{
    public IKeyValueStore Store => store;

    public static async Task<FrozenStore> OpenAsync()
    {
        ManualTime clock = new();

        // A member without an address would use the given clock only for leases.
        Task<KeyValueStore> opening = KeyValueStore.OpenAsync(new KeyValueStoreOptions
        {
            Storage = new MemoryDirectory(), Listen = new IPEndPoint(IPAddress.Loopback, 0), TimeProvider = clock, LogSegmentBytes = 1 << 20,
        });
        await TickUntilAsync(clock, () => opening.IsCompleted);
        KeyValueStore store = await opening;
        await TickUntilAsync(clock, () => store.Status.IsReady);
        return new FrozenStore(store, clock);
    }

    /// <summary>Lets the timers run until a task has completed.</summary>
    public async Task ThawUntilAsync(Task task)
    {
        await TickUntilAsync(clock, () => task.IsCompleted);
        await task;
    }

    public async ValueTask DisposeAsync() => await ThawUntilAsync(store.DisposeAsync().AsTask());

    private static Task TickUntilAsync(ManualTime clock, Func<bool> condition) => Wait.UntilAsync(() =>
    {
        clock.Advance(TimeSpan.FromMilliseconds(20));
        return condition();
    });
}
