namespace RaftKv.Released.Behavior;

/// <summary>Waits for conditions.</summary>
internal static class Wait
{
    /// <summary>The limit of any wait, and the time to live of what must not expire. It is far longer than any pause on a busy machine.</summary>
    public static readonly TimeSpan Limit = TimeSpan.FromMinutes(1);

    public static Task UntilAsync(Func<bool> condition) => UntilAsync(() => ValueTask.FromResult(condition()));

    public static async Task UntilAsync(Func<ValueTask<bool>> condition)
    {
        using CancellationTokenSource deadline = new(Limit);
        using PeriodicTimer timer = new(TimeSpan.FromMilliseconds(20), TimeProvider.System);
        while (!await condition())
        {
            if (deadline.IsCancellationRequested)
                throw new TimeoutException($"A condition did not become true within {Limit}.");
            await timer.WaitForNextTickAsync();
        }
    }

    public static Task ForKeysAsync(IKeyValueStore store, string prefix, long count) =>
        UntilAsync(async () => await store.CountAsync(KeyRange.Prefix(prefix)) == count);

    /// <summary>Waits until a new store has activated its format. Until then, a call that needs the format can fail on a busy machine.</summary>
    public static Task ForFormatAsync(KeyValueStore store) => UntilAsync(async () =>
    {
        try
        {
            await store.OpenWriteSessionAsync();
            return true;
        }
        catch (RaftKvException refusal) when (refusal.Error == RaftKvError.FormatNotActive)
        {
            return false;
        }
    });

    /// <summary>Creates a signal whose waiters do not run on the thread that sets it.</summary>
    public static TaskCompletionSource Signal() => new(TaskCreationOptions.RunContinuationsAsynchronously);
}
