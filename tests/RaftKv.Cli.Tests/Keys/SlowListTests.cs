using RaftKv.Cli.Live;
using RaftKv.Cli.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Cli.Tests.Keys;

/// <summary><c>raftkv list</c> into an output that is slower than the history is long.</summary>
public sealed class SlowListTests
{
    private static readonly KeyValue LargePair =
        new() { Key = "a"u8.ToArray(), Value = new byte[1 << 20], CreateRevision = 1, ModRevision = 1, Version = 1 };

    [Fact]
    public async Task The_read_ends_while_the_output_is_blocked()
    {
        using ManualResetEventSlim hasRead = new();
        int printedCount = 0;

        await new ReadAheadPrinter(mebibytesMax: 8).RunAsync(
            (onPair, _) =>
            {
                Array.ForEach([.. Enumerable.Repeat(LargePair, 7)], onPair);
                hasRead.Set();
                return Task.CompletedTask;
            },
            _ => printedCount += hasRead.Wait(Until.WaitLimit) ? 1 : 0,
            CancellationToken.None);

        Assert.Equal(7, printedCount);
    }

    [Fact]
    public async Task A_compaction_beyond_the_limit_is_reported_with_its_cause()
    {
        IOException failure = await Assert.ThrowsAsync<IOException>(() => FailBeyondLimitAsync(new CompactedException(1, 2)));

        Assert.Matches("more than 2 MiB behind.*compacted", failure.Message);
    }

    [Fact]
    public async Task An_outage_beyond_the_limit_is_not_blamed_on_the_output()
    {
        RaftKvException outage = new("No leader.", WriteOutcome.NotApplied) { Error = RaftKvError.NoLeader };

        Assert.Same(outage, await Assert.ThrowsAsync<RaftKvException>(() => FailBeyondLimitAsync(outage)));
    }

    [Fact]
    public async Task A_failing_output_ends_the_read()
    {
        Task Read(Action<KeyValue> onPair, CancellationToken cancellationToken)
        {
            while (true)
                onPair(LargePair);
        }

        await Assert.ThrowsAsync<EndOfStreamException>(
            () => new ReadAheadPrinter(mebibytesMax: 2).RunAsync(Read, static _ => throw new EndOfStreamException(), CancellationToken.None));
    }

    [Theory, InlineData(OperatedCluster.Application), InlineData(OperatedCluster.Server)]
    public async Task A_list_is_complete_although_the_history_is_compacted_while_it_is_printed(string kind)
    {
        await using OperatedCluster cluster = await OperatedCluster.StartAsync(kind);
        foreach (int[] numbers in Enumerable.Range(0, 3000).Chunk(128))
            await cluster.Store.TransactAsync(Transaction.Always([.. numbers.Select(static number => Operation.Put($"a/{number:D4}", "1"))]));
        using CompactingWriter output = new(cluster.Store);

        Assert.Equal(0, await cluster.RunAsync(output, ["list", "a/", "--values"], CancellationToken.None));

        Assert.Equal(3000, output.ToString().Split(output.NewLine, StringSplitOptions.RemoveEmptyEntries).Length);
    }

    private static Task FailBeyondLimitAsync(Exception failure)
    {
        ReadAheadPrinter printer = new(mebibytesMax: 2);
        return printer.RunAsync(
            (onPair, _) =>
            {
                Array.ForEach([.. Enumerable.Repeat(LargePair, 4)], onPair);
                throw failure;
            },
            _ => Assert.True(SpinWait.SpinUntil(() => printer.HasWaited, Until.WaitLimit)),
            CancellationToken.None);
    }

    private sealed class CompactingWriter(IKeyValueStore store) : StringWriter
    {
        public override void WriteLine(string? value)
        {
            if (GetStringBuilder().Length == 0)
                CompactAsync().GetAwaiter().GetResult();
            base.WriteLine(value);
        }

        private async Task CompactAsync() => await store.CompactAsync((await store.PutAsync("elsewhere", "")).Revision);
    }
}
