using RaftKv.Raft;
using RaftKv.Testing.Disk;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests.Transactions;

/// <summary>Transactions at the limits of their length and depth.</summary>
public sealed class LargeTransactionTests
{
    private const int OperationsMax = 10_000;

    [Fact]
    public async Task Ten_thousand_puts_are_one_revision()
    {
        await using KeyValueStore store = await OpenAsync();
        Transaction puts = Transaction.When().Then([.. Enumerable.Range(0, OperationsMax).Select(key => Operation.Put($"{key}", "v"))]);
        await Assert.ThrowsAsync<InvalidRequestException>(() => store.ReadAsync(puts, serializable: true).AsTask());
        TransactionResult done = await store.TransactAsync(puts);
        Assert.Equal((2, OperationsMax, OperationsMax), (done.Revision, done.Results.Count, await store.CountAsync(KeyRange.All)));
    }

    [Theory]
    [InlineData(251)]
    [InlineData(200_000)]
    public async Task Nesting_deeper_than_the_log_format_allows_is_rejected(int depth)
    {
        await using KeyValueStore store = await OpenAsync();
        InvalidRequestException refusal = await Assert.ThrowsAsync<InvalidRequestException>(() => store.TransactAsync(Nest(depth)).AsTask());
        Assert.Equal(RequestError.TooManyOperations, refusal.Error);
        Assert.Equal(2, (await store.TransactAsync(Nest(250))).Revision);
    }

    private static Transaction Nest(int depth) => Enumerable.Range(0, depth)
        .Aggregate(Transaction.When().Then(Operation.Put("key", "v")), (inner, _) => Transaction.When().Then(Operation.Nested(inner)));

    private static Task<KeyValueStore> OpenAsync() => KeyValueStore.OpenAsync(new KeyValueStoreOptions
    {
        Storage = new SimulatedDisk(new SplittableRandom(1)).Root,
        RequestTimeout = OneMember.RequestTime,
        TransactionOperationsMax = OperationsMax,
    });
}
