using System.Diagnostics;

namespace RaftKv.Load.Driving;

/// <summary>Times the calls of one caller, which makes them one after another.</summary>
internal static class LoneCaller
{
    private const int OtherCallerPauseMillisMax = 5;

    /// <summary>Returns the milliseconds of each call. The other callers make the same call meanwhile, and are not timed.</summary>
    public static async Task<double[]> TimeAsync(Func<Task> call, int millis, int otherCallers)
    {
        Task<double[]> timing = TimeAsync(call, millis);
        await Task.WhenAll(Enumerable.Range(0, otherCallers).Select(async _ =>
        {
            while (!timing.IsCompleted)
            {
                // Without a pause, all callers would fall into step and share one round trip.
                await Task.Delay(Random.Shared.Next(OtherCallerPauseMillisMax));
                await call();
            }
        }));
        return await timing;
    }

    private static async Task<double[]> TimeAsync(Func<Task> call, int millis)
    {
        List<double> latencies = [];
        for (long start = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(start).TotalMilliseconds < millis;)
        {
            long before = Stopwatch.GetTimestamp();
            await call();
            latencies.Add(Stopwatch.GetElapsedTime(before).TotalMilliseconds);
        }
        return [.. latencies];
    }
}
