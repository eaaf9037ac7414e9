using System.Diagnostics;
using System.Security.Cryptography;

namespace RaftKv.PeersApp;

/// <summary>Writes values that cannot be compressed. The writes start here, so that no request shares a link with them.</summary>
internal static class BulkWrites
{
    /// <summary>Stores about this many MiB. Returns the last revision.</summary>
    public static async Task<long> FillAsync(int megabytes, IKeyValueStore store)
    {
        long revision = 0;
        for (int number = 0; number < 4 * megabytes; number++)
            revision = (await store.PutAsync($"bulk/{number}", RandomNumberGenerator.GetBytes(256 * 1024))).Revision;
        return revision;
    }

    /// <summary>Starts puts at a fixed rate. Returns how many of those that started in each second were acknowledged.</summary>
    public static async Task<int[]> WriteSteadilyAsync(int valueBytes, int perSecond, int seconds, IKeyValueStore store)
    {
        int[] acknowledgedBySecond = new int[seconds];
        List<Task> puts = [];
        using PeriodicTimer timer = new(TimeSpan.FromMilliseconds(10), TimeProvider.System);
        for (Stopwatch clock = Stopwatch.StartNew(); puts.Count < perSecond * seconds; await timer.WaitForNextTickAsync())
        {
            while (puts.Count < perSecond * Math.Min(seconds, clock.Elapsed.TotalSeconds))
                puts.Add(PutAsync(puts.Count));
        }
        await Task.WhenAll(puts);
        return acknowledgedBySecond;

        async Task PutAsync(int number)
        {
            try
            {
                await store.PutAsync($"steady/{number % 16}", RandomNumberGenerator.GetBytes(valueBytes));
                Interlocked.Increment(ref acknowledgedBySecond[number / perSecond]);
            }
            catch (RaftKvException failure) when (failure.Error is RaftKvError.Busy or RaftKvError.Timeout or RaftKvError.NoLeader)
            {
                // The result lacks this put.
            }
        }
    }
}
