using Microsoft.Extensions.Hosting;

namespace RaftKv.Hosting.Running;

/// <summary>Lets a service release its lease after the host's shutdown timeout has passed, so that its successor need not wait.</summary>
internal static class LeaseReleaseGrace
{
    private static readonly TimeSpan TimeMax = TimeSpan.FromSeconds(2);

    public static async Task WaitAsync(BackgroundService stopped)
    {
        if (stopped.ExecuteTask is { IsCompleted: false } running)
            await running.WaitAsync(TimeMax, TimeProvider.System).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
