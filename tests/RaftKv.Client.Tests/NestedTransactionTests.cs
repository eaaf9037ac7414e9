using RaftKv.Client.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Client.Tests;

/// <summary>Protobuf for .NET parses at most 100 levels of messages, and each transaction takes two.</summary>
public sealed class NestedTransactionTests(Homes homes)
{
    [Theory]
    [MemberData(nameof(Homes.Remote), MemberType = typeof(Homes))]
    public async Task The_deepest_transaction_runs_and_a_deeper_one_is_refused_before_it_is_sent(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        Operation[] operations =
        [
            Operation.Put("nested", "1"), Operation.Put("nested", "1", new PutOptions { ReturnPrevious = true }), Operation.Get("nested"),
            Operation.Put("nested", "1", new PutOptions { TimeToLive = Homes.LeaseTime }), Operation.Delete("nested"),
        ];
        foreach (Operation operation in operations)
        {
            Assert.True((await store.TransactAsync(Nest(operation, 48))).Succeeded);
            foreach (int depth in (int[])[49, 20_000])
            {
                InvalidRequestException refusal =
                    await Assert.ThrowsAsync<InvalidRequestException>(async () => await store.TransactAsync(Nest(operation, depth)));
                Assert.Contains("48", refusal.Message, StringComparison.Ordinal);
            }
        }
    }

    private static Transaction Nest(Operation operation, int depth) =>
        Enumerable.Range(0, depth).Aggregate(Transaction.Always(operation), static (inner, _) => Transaction.Always(Operation.Nested(inner)));
}
