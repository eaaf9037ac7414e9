using System.Net;
using Microsoft.Extensions.Time.Testing;

namespace RaftKv.Released.Behavior;

/// <summary>An embedded store whose timers stand still while it is open, so that no timeout of the library can change an observation.</summary>
internal sealed class FrozenStore(KeyValueStore store, FakeTimeProvider clock) : IAsyncDisposable
{
    public IKeyValueStore Store => store;

    public static async Task<FrozenStore> OpenAsync()
    {
        FakeTimeProvider clock = new();

        // A member without an address would use the given clock only for leases.
        Task<KeyValueStore> opening = KeyValueStore.OpenAsync(new KeyValueStoreOptions
        {
            Storage = new MemoryDirectory(), Listen = new IPEndPoint(IPAddress.Loopback, 0), TimeProvider = clock, RequestTimeout = Wait.Limit,
            LogSegmentBytes = 1 << 20,
        });
        await TickUntilAsync(clock, () => opening.IsCompleted);
        KeyValueStore store = await opening;
        FrozenStore frozen = new(store, clock);
        await frozen.ThawUntilAsync(Wait.ForFormatAsync(store));
        return frozen;
    }

    /// <summary>Lets the timers run until a task has completed.</summary>
    public async Task ThawUntilAsync(Task task)
    {
        await TickUntilAsync(clock, () => task.IsCompleted);
        await task;
    }

    public async ValueTask DisposeAsync() => await ThawUntilAsync(store.DisposeAsync().AsTask());

    private static Task TickUntilAsync(FakeTimeProvider clock, Func<bool> condition) => Wait.UntilAsync(() =>
    {
        clock.Advance(TimeSpan.FromMilliseconds(20));
        return condition();
    });
}
