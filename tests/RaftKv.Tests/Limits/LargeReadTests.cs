using RaftKv.Commands;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests.Limits;

/// <summary>Source: docs/reference/limits.md. Large reads run a few at a time, and small ones pass them.</summary>
public sealed class LargeReadTests
{
    private const int RunningReadsMax = 4;
    private const int Keys = 40;

    [Theory]
    [InlineData(false, SortBy.Key)]
    [InlineData(false, SortBy.ModRevision)]
    [InlineData(true, SortBy.Key)]
    public void Behind_a_few_running_reads_large_ones_wait_and_can_be_canceled_while_small_ones_pass(bool isTransaction, SortBy order)
    {
        StoreWorld world = new(seed: 1, members: 1, format: MachineFormat.Newest);
        KeyValueStore store = world.Store(world.Cluster.Leader!);
        for (int key = 0; key < Keys; key++)
            world.Run(store.PutAsync($"{key:D2}", new string('v', 30_000)));
        using CancellationTokenSource impatience = new();
        Task<RangeResult>[] patient = [];

        WhileReadsRun(store, RunningReadsMax, () =>
        {
            Task<RangeResult>[] impatient = StartLargeReads(impatience.Token);
            patient = StartLargeReads(CancellationToken.None);
            Assert.Equal(10, world.Run(new ValueTask<RangeResult>(ReadAsync(KeyRange.Prefix("0"), CancellationToken.None))).Items.Count);
            world.Cluster.Run(1_000_000);
            Assert.DoesNotContain([.. impatient, .. patient], static (Task read) => read.IsCompleted);

            impatience.Cancel();
            world.Cluster.RunUntil(() => impatient.All(static read => read.IsCanceled));
        });

        Assert.All(patient, read => Assert.True(world.Run(new ValueTask<RangeResult>(read)) is { Items.Count: Keys, More: false }));

        Task<RangeResult>[] StartLargeReads(CancellationToken token) =>
            [.. Enumerable.Range(0, RunningReadsMax + 1).Select(_ => ReadAsync(KeyRange.All, token))];

        async Task<RangeResult> ReadAsync(KeyRange range, CancellationToken token) => isTransaction
            ? (RangeResult)(await store.TransactAsync(Transaction.Always(Operation.Range(range)), token).InPlace()).Results[0]
            : await store.RangeAsync(range, new RangeOptions { SortBy = order }, token).InPlace();
    }

    // The simulation has one thread, so reads overlap only if one runs inside another.
    private static void WhileReadsRun(KeyValueStore store, int count, Action test)
    {
        Assert.True(store.Reader.LargeReads.RunAsync(count, Read, long.MaxValue, CancellationToken.None).AsTask().IsCompletedSuccessfully);

        string Read(int remaining, long bytesMax)
        {
            if (remaining > 1)
                WhileReadsRun(store, remaining - 1, test);
            else
                test();
            return "";
        }
    }
}
