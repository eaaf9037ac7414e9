using System.Diagnostics;
using RaftKv.Transactions;

namespace RaftKv.Load.Embedded;

/// <summary>The time to erase a large store, and its cost to writers. One member, because all members do the same work on their own disks.</summary>
internal sealed class Erasures : IMeasurement
{
    private const int ValueBytes = 1000;
    private const int PutsAtOnce = 128;
    private const int SecondsBefore = 10;

    public string Name => "erasure";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        (int megabytes, int rate) = (options.Megabytes ?? 1024, options.Rates?[0] ?? 2000);
        int keys = (int)(((long)megabytes << 20) / ValueBytes);
        KeyValueStoreOptions member = new() { DataDirectory = Path.Combine(directory, "member") };
        await using KeyValueStore store = await KeyValueStore.OpenAsync(member);
        foreach (int[][] some in Enumerable.Range(0, keys).Chunk(PutsAtOnce).Chunk(32))
        {
            await Task.WhenAll(some.Select(numbers =>
                store.TransactAsync(Transaction.Always([.. numbers.Select(static number => Operation.Put(Backups.Key(number), Value()))])).AsTask()));
        }
        List<Sample> before = [], during = [];
        Task<Sample> WriteForASecondAsync() =>
            OpenLoop.RunAsync(rate, 1, _ => store.PutAsync(Backups.Key(Random.Shared.Next(keys)), Value()).AsTask());
        while (before.Count < options.SecondsOr(SecondsBefore))
            before.Add(await WriteForASecondAsync());

        Task<double> erasing = EraseAsync(store);
        while (!erasing.IsCompleted)
            during.Add(await WriteForASecondAsync());
        if (await store.CountAsync(KeyRange.All) != keys)
            throw new InvalidOperationException("The erased store lacks keys.");
        return
        [
            new Figure($"erasure of a store of {megabytes:N0} MiB", await erasing, "s"),
            new Figure($"p99 of {rate:N0} puts/s before the erasure", Sample.Of(before).Millis(0.99), "ms"),
            new Figure($"p99 of {rate:N0} puts/s during the erasure", Sample.Of(during).Millis(0.99), "ms"),
            new Figure("slowest put during the erasure", Sample.Of(during).Millis(1), "ms"),
        ];
    }

    // Random bytes, so that compression does not shrink the store.
    private static byte[] Value()
    {
        byte[] value = new byte[ValueBytes];
        Random.Shared.NextBytes(value);
        return value;
    }

    // Returns the seconds.
    private static async Task<double> EraseAsync(KeyValueStore store)
    {
        long start = Stopwatch.GetTimestamp();
        ErasureStatus status = await store.EraseAsync();
        return status.IsComplete ? Stopwatch.GetElapsedTime(start).TotalSeconds : throw new InvalidOperationException(status.ToString());
    }
}
