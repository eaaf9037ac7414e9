using System.Diagnostics;
using System.Runtime.InteropServices;

namespace RaftKv.Load.Driving;

/// <summary>
/// Requests at a fixed rate, whether or not the earlier ones are answered. The time of each counts from when it was due, so a stall shows in
/// all requests that it holds up.
/// </summary>
internal static partial class OpenLoop
{
    /// <summary>Calls the request with 0, 1, 2 and so on. One that fails ends the measurement.</summary>
    public static async Task<Sample> RunAsync(int perSecond, double seconds, Func<int, Task> request)
    {
        Task<long>[] requests = new Task<long>[(int)(perSecond * seconds)];
        long start = Stopwatch.GetTimestamp();
        await Task.Factory.StartNew(Pace, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        long[] ticks = await Task.WhenAll(requests);
        return new Sample([.. ticks.Order()], Stopwatch.GetElapsedTime(start).TotalSeconds);

        void Pace()
        {
            start = Stopwatch.GetTimestamp();
            for (int number = 0; number < requests.Length; number++)
            {
                long due = start + (long)((double)number * Stopwatch.Frequency / perSecond);
                SleepUntil(due);
                requests[number] = TimeAsync(number, due);
            }
        }

        async Task<long> TimeAsync(int number, long due)
        {
            await request(number);
            return Stopwatch.GetTimestamp() - due;
        }
    }

    // The runtime sleeps whole milliseconds, which is as long as a request takes.
    private static void SleepUntil(long due)
    {
        while (Stopwatch.GetElapsedTime(Stopwatch.GetTimestamp(), due) is { Ticks: > 0 } left)
        {
            if (OperatingSystem.IsWindows())
                Thread.Sleep(left);
            else
                _ = SleepMicros((uint)Math.Clamp(left.TotalMicroseconds, 1, 500_000));
        }
    }

    [LibraryImport("libc", EntryPoint = "usleep")]
    private static partial int SleepMicros(uint micros);
}
