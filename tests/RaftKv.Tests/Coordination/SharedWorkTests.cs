using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using RaftKv.Coordination;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests.Coordination;

/// <summary>Callers cannot tell that they share requests. tests/Released/Behavior routes the same calls to different stores.</summary>
public sealed class SharedWorkTests
{
    private static readonly JsonTypeInfo<int> Number = JsonSerializerOptions.Default.GetTypeInfo<int>();

    [Theory]
    [InlineData("counter", "Transact")]
    [InlineData("update", "Range")]
    [InlineData("take", "Transact")]
    [InlineData("take", "KeepAlive")]
    [InlineData("lock", "KeepAlive")]
    public void A_decorator_sees_each_callers_requests_in_its_execution_context(string call, string request) => SimulatedMember.Run(async member =>
    {
        (AsyncLocal<int> tenant, HashSet<int> seen) = (new(), []);
        InterposedMember store = new(member.Store) { Before = name => Task.FromResult(name == request && seen.Add(tenant.Value)) };
        for (int i = 0; i < 3; i++)
            await member.Store.Queues.EnqueueAsync("q", default);

        await Task.WhenAll(Enumerable.Range(1, 3).Select(async own =>
        {
            tenant.Value = own;
            await (call switch
            {
                "counter" => store.Counters.AddAsync("n").AsTask(),
                "update" => store.UpdateAsync("n", Number, static number => number + 1).AsTask(),
                "take" => store.Queues.TakeAsync("q").AsTask(),
                _ => (Task)store.Locks.AcquireAsync($"lock{own}").AsTask(),
            });
        }));
        for (int second = 0; second < 3; second++)
            await member.SettleAsync();

        Assert.Equal([1, 2, 3], seen.Order());
    });

    [Fact]
    public void Additions_from_many_execution_contexts_take_turns() => SimulatedMember.Run(async member =>
    {
        (AsyncLocal<int> request, InterposedMember store) = (new(), new(member.Store));

        long[] numbers = await Task.WhenAll(Enumerable.Range(1, 40).Select(async own =>
        {
            request.Value = own;
            return await store.Counters.AddAsync("n");
        }));

        Assert.Equal(Enumerable.Range(1, 40).Select(static number => (long)number), numbers.Order());
        Assert.InRange(store.Calls.Count(static call => call == "Transact"), 40, 80);
    });

    [Fact]
    public void An_update_that_conflicts_at_once_is_not_computed_from_its_own_result() => SimulatedMember.Run(async member =>
    {
        List<int> inputs = [];
        await member.Store.PutAsync("n", "1");
        ConflictingOnce store = new(member.Store);

        await store.UpdateAsync("n", Number, number =>
        {
            inputs.Add(number);
            return number + 1;
        });

        Assert.Equal([1, 1], inputs);
    });

    // Reports a conflict before the call returns, as a store in memory can.
    private sealed class ConflictingOnce(KeyValueStore member) : Interposed(member), IKeyValueStoreDecorator
    {
        private bool _hasConflicted;

        public IKeyValueStore InnerStore { get; } = member;

        ValueTask<TransactionResult> IKeyValueStore.TransactAsync(Transaction transaction, CancellationToken cancellationToken)
        {
            if (_hasConflicted)
                return TransactAsync(transaction, cancellationToken);
            _hasConflicted = true;
            return new(new TransactionResult { Revision = 1, Succeeded = false, Results = [] });
        }
    }
}
