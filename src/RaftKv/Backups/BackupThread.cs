namespace RaftKv.Backups;

/// <summary>Backups wait for disks and targets, so each job has a thread that ends with it, and none needs the pool.</summary>
internal static class BackupThread
{
    public static Task Run(Action job) =>
        Task.Factory.StartNew(job, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    /// <summary>Waits on such a thread for a request to the member, which ends by its own deadline.</summary>
    public static void Wait(ValueTask request) => AwaitAsync(request).GetAwaiter().GetResult();

    /// <inheritdoc cref="Wait(ValueTask)"/>
    public static T Wait<T>(ValueTask<T> request) => AwaitAsync(request).GetAwaiter().GetResult();

    private static async Task AwaitAsync(ValueTask request) => await request.InPlace();

    private static async Task<T> AwaitAsync<T>(ValueTask<T> request) => await request.InPlace();
}
