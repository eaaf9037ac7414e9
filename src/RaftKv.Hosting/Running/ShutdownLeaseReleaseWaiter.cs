using Microsoft.Extensions.Hosting;

namespace RaftKv.Hosting.Running;

/// <summary>Lets a service release its lease after the host's shutdown timeout has passed, so that its successor need not wait.</summary>
internal static class ShutdownLeaseReleaseWaiter
{
    private static readonly TimeSpan GracePeriod = TimeSpan.FromSeconds(2);

    public static async Task WaitAsync(BackgroundService service)
    {
        if (service.ExecuteTask is { IsCompleted: false } executeTask)
            await executeTask.WaitAsync(GracePeriod, TimeProvider.System).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
