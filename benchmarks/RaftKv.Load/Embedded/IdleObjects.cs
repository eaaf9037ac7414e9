using System.Diagnostics;
using RaftKv.Objects;
using static RaftKv.Load.Embedded.TypedCommands;

namespace RaftKv.Load.Embedded;

/// <summary>The CPU time of a store with 1,000 idle replicated objects and with one, at rest and while other keys are written.</summary>
internal sealed class IdleObjects : IMeasurement
{
    // By then each object has taken its snapshot and deleted its command.
    private static readonly TimeSpan Settling = TimeSpan.FromSeconds(30);

    public string Name => "object-idle";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        Readings many = new("1,000 objects"), one = new("one object");
        foreach ((Readings readings, int count) in (ValueTuple<Readings, int>[])[(one, 1), (many, 1000)])
        {
            await using KeyValueStore store = await KeyValueStore.OpenAsync(new() { DataDirectory = Path.Combine(directory, $"{count}") });
            ReplicatedObject<Bank>[] banks = [.. Enumerable.Range(0, count).Select(number => store.OpenObject<Bank, BankJson>($"bank{number}"))];
            await Task.WhenAll(banks.Select(static bank => bank.ExecuteAsync(new Transfer("a", "b", 1)).AsTask()));
            await MeasureAsync(store, Settling, writes: true);
            for (int run = 0; run < options.Runs; run++)
            {
                TimeSpan length = TimeSpan.FromSeconds(options.SecondsOr(5));
                readings.Add("idle objects: CPU time at rest", await MeasureAsync(store, length, writes: false), "%", Target.RatioAtMost(2));
                readings.Add("idle objects: CPU time at 100 puts/s", await MeasureAsync(store, length, writes: true), "%", Target.RatioAtMost(2));
            }
        }
        return many.Beside(one);
    }

    // In percent of one processor.
    private static async Task<double> MeasureAsync(KeyValueStore store, TimeSpan length, bool writes)
    {
        (TimeSpan used, long start) = (Environment.CpuUsage.TotalTime, Stopwatch.GetTimestamp());
        using PeriodicTimer pace = new(writes ? TimeSpan.FromMilliseconds(10) : length);
        while (Stopwatch.GetElapsedTime(start) < length * 0.99 && await pace.WaitForNextTickAsync())
        {
            if (writes)
                await store.PutAsync("other", "value");
        }
        return 100 * (Environment.CpuUsage.TotalTime - used) / Stopwatch.GetElapsedTime(start);
    }
}
