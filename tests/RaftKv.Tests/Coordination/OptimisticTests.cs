using RaftKv.Coordination;

namespace RaftKv.Tests.Coordination;

/// <summary>Optimistic transactions that fail, and those of several members at once.</summary>
public sealed class OptimisticTests
{
    [Long, Slow]
    [Theory]
    [InlineData(1, 2)]
    [InlineData(3, 2)]
    [InlineData(3, 10)]
    public void Concurrent_transfers_preserve_the_total_and_average_at_most_three_attempts(int members, int accounts)
    {
        StoreWorld world = new(seed: 7);
        KeyValueStore[] stores = [.. world.Cluster.Nodes.Take(members).Select(world.Store)];
        int attempts = 0;

        Task all = Task.WhenAll(Enumerable.Range(0, 30).Select(TransferAsync));
        world.Cluster.RunUntil(() => all.IsCompleted);

        Assert.True(all.IsCompletedSuccessfully);
        IReadOnlyList<KeyValue> found = world.Run(stores[0].RangeAsync(KeyRange.All)).Items;
        Assert.Equal((0, 1200), (found.Sum(static pair => Number(pair.ValueText)), found.Sum(static pair => pair.Version)));
        Assert.InRange(attempts, 600, 1800);

        async Task TransferAsync(int task)
        {
            for (int i = 0; i < 20; i++)
            {
                int from = (task * 7 + i * 3) % accounts;
                int to = (from + 1 + (task + i) % (accounts - 1)) % accounts;
                await stores[task % members].TransactAsync(async bank =>
                {
                    attempts++;
                    bank.Put($"{from}", $"{Number(await bank.GetAsync($"{from}").ConfigureAwait(false)) - 5}");
                    bank.Put($"{to}", $"{Number(await bank.GetAsync($"{to}").ConfigureAwait(false)) + 5}");
                }).ConfigureAwait(false);
            }
        }
    }

    [Fact]
    public async Task An_exception_in_the_callback_reaches_the_caller_and_nothing_is_written()
    {
        await using OneMember member = await OneMember.OpenAsync();
        OptimisticTransaction? kept = null;

        await Assert.ThrowsAsync<FormatException>(async () => await member.Store.TransactAsync(keys =>
        {
            (kept = keys).Put("k", "v");
            throw new FormatException();
        }));

        Assert.Null(await member.Store.GetAsync("k"));
        Assert.Throws<InvalidOperationException>(() => kept!.Put("k", "late"));
    }

    [Fact]
    public async Task A_commit_with_an_unknown_outcome_is_not_retried()
    {
        await using OneMember member = await OneMember.OpenAsync();
        RaftKvException lost = new("No answer.", WriteOutcome.Unknown) { Error = RaftKvError.Timeout };
        Interposed store = new(member.Store) { After = call => call == "Transact" ? Task.FromException(lost) : Task.CompletedTask };

        Assert.Same(
            lost,
            await Assert.ThrowsAsync<RaftKvException>(
                async () => await store.TransactAsync(async keys => keys.Put("k", await keys.GetAsync("k") + "x"))));

        Assert.Equal("x", (await member.Store.GetAsync("k"))!.ValueText);
    }

    [Fact]
    public async Task A_transaction_that_conflicts_on_every_attempt_times_out()
    {
        await using OneMember member = await OneMember.OpenAsync();
        ManualTime time = new();
        OptimisticTransactionRunner runner = new CoordinationServices(member.Store, time).TransactionRunner;

        RaftKvException refused = await Assert.ThrowsAsync<RaftKvException>(async () => await runner.RunAsync(
            async keys =>
            {
                keys.Put("other", await keys.GetAsync("k") ?? "");
                time.Advance(TimeSpan.FromMinutes(1));
                return await member.Store.PutAsync("k", "beside it");
            },
            CancellationToken.None));

        Assert.Equal((RaftKvError.Timeout, WriteOutcome.NotApplied), (refused.Error, refused.Outcome));
    }

    [Fact]
    public async Task A_hung_transaction_blocks_other_transactions_on_its_keys_only_briefly()
    {
        await using OneMember member = await OneMember.OpenAsync();
        ManualTime time = new();
        LocalKeyLockTable queues = new(member.Store, time);
        using IDisposable hanging = queues.TryLockKeys(["a", "b"])!;
        using IDisposable? elsewhere = queues.TryLockKeys(["c"]);
        Task<IDisposable> waiting = queues.LockKeysAsync(["b"], CancellationToken.None).AsTask();
        Assert.NotNull(elsewhere);
        Assert.False(waiting.IsCompleted);

        time.Advance(TimeSpan.FromSeconds(2));

        (await waiting).Dispose();
        Assert.NotNull(queues.TryLockKeys(["a", "b", "c"]));
    }

    private static long Number(string? text) => long.Parse(text ?? "0", System.Globalization.CultureInfo.InvariantCulture);
}
