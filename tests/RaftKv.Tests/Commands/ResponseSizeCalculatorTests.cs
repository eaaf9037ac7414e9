using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests.Commands;

/// <summary>
/// A small command may ask for a very large answer. It must not cost a member its memory, least of all one where nobody waits for it, and
/// whether the command applies must be the same on all of them.
/// </summary>
public sealed class ResponseSizeCalculatorTests : IDisposable
{
    private const int ValueBytes = 1024 * 1024;
    private const int Values = 8;

    private static readonly MvccOptions Options = new() { CacheBytes = 16 << 20 };

    // Twenty times all values: 160 MiB.
    private static readonly Operation Greedy = Operation.Nested(Transaction.Always(
        [Operation.Put("small", "1"), .. Enumerable.Repeat(Operation.Range(KeyRange.Prefix("large")), 20)]));

    private readonly KeyValueStateMachine _machine = new(new SimulatedDisk(new SplittableRandom(1)).Root, Options);
    private long _index;

    [Fact]
    public void The_predicted_response_size_equals_the_actual_size() => Rounds.Run(300, random =>
    {
        using KeyValueStateMachine machine = new(new SimulatedDisk(random.Fork("disk")).Root, Options);
        CommandGenerator generator = new(random);
        using MvccWriteTransaction transaction = machine.Store.BeginWrite();
        WriteBatchStoreView batch = new(transaction, new StoredLeaseTable(transaction));
        OperationRunner runner = new(batch, batch);
        for (int i = 0; i < 20; i++)
        {
            transaction.BeginCommand();
            generator.Revision = transaction.Revision;
            Operation operation = Operation.Nested(generator.AnyTransaction(2));
            long worked = ResponseSizeCalculator.Compute(
                operation, new TransactionBranchPath().Evaluate(operation, batch), batch, MachineFormat.Newest);
            StoreResult result = runner.Run(operation, MachineFormat.Newest, isAwaited: true);
            if (result.Status == StoreCommandStatus.Applied)
                Assert.Equal(SizeOf(result.Operation!), worked);
        }
    });

    [Fact]
    public void No_values_are_read_for_a_response_that_no_caller_awaits()
    {
        PutValues();
        long before = GC.GetAllocatedBytesForCurrentThread();

        Apply(MachineFormat.First, isAwaited: false, Greedy, Operation.Delete(KeyRange.Prefix("large"), new DeleteOptions { ReturnPrevious = true }));

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, ValueBytes / 2);
        Assert.Equal("1", Value("small"));
        Assert.Null(Value("large 0"));
    }

    [Fact]
    public void In_the_first_format_a_command_is_applied_even_if_its_response_is_too_large()
    {
        PutValues();

        CollectedResults responses = Apply(MachineFormat.First, isAwaited: true, Greedy);

        Assert.Equal(StoreCommandStatus.AppliedWithoutResponse, responses[0].Status);
        Assert.Equal("1", Value("small"));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void From_the_second_format_a_command_with_an_oversized_response_changes_nothing(bool isAwaited)
    {
        PutValues();
        long revision = _machine.Store.Revision;

        CollectedResults responses = Apply(MachineFormat.Second, isAwaited, Greedy);

        Assert.Equal(revision, _machine.Store.Revision);
        if (isAwaited)
            Assert.Equal(StoreCommandStatus.AnswerTooLarge, responses[0].Status);
    }

    [Fact]
    public async Task A_transaction_with_an_oversized_response_fails_as_not_applied()
    {
        await using OneMember member = await OneMember.OpenAsync();
        await member.Store.WaitForLeaderAsync();
        await member.Store.Members.ActivateFormatAsync();
        for (int i = 0; i < Values; i++)
            await member.Store.PutAsync($"large {i}", new string('v', ValueBytes));

        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(
            () => member.Store.TransactAsync(((TransactionOperation)Greedy).Transaction).AsTask());

        Assert.Equal((RaftKvError.AnswerTooLarge, WriteOutcome.NotApplied), (refusal.Error, refusal.Outcome));
        Assert.Null(await member.Store.GetAsync("small"));
        Assert.Equal(Values, await member.Store.CountAsync(KeyRange.All));
    }

    [Fact]
    public async Task A_request_larger_than_the_maximum_array_size_is_rejected_as_too_large()
    {
        await using OneMember member = await OneMember.OpenAsync();
        byte[] value = new byte[64 * 1024 * 1024];
        Transaction huge = Transaction.Always([.. Enumerable.Range(0, 40).Select(i => Operation.Put(new[] { (byte)(i + 1) }, value))]);

        InvalidRequestException refusal = await Assert.ThrowsAsync<InvalidRequestException>(() => member.Store.TransactAsync(huge).AsTask());

        Assert.Equal(RequestError.RequestTooLarge, refusal.Error);
    }

    [Fact]
    public void The_size_of_a_limited_range_in_key_order_is_an_upper_bound_that_ignores_later_pairs() => Rounds.Run(20, random =>
    {
        using KeyValueStateMachine machine = new(new SimulatedDisk(random.Fork("disk")).Root, Options);
        using MvccWriteTransaction transaction = machine.Store.BeginWrite();
        WriteBatchStoreView batch = new(transaction, new StoredLeaseTable(transaction));
        for (int key = 100; key < 300; key++)
        {
            transaction.BeginCommand();
            transaction.Put(KeyRange.ToUtf8($"{key}"), new byte[key == 200 ? 100_000 : random.Next(100)]);
        }
        bool isDescending = random.Chance(0.7);
        RangeOptions options = new()
        {
            Descending = isDescending, Limit = random.Range(1, 30), ModRevisionMin = 3, Revision = random.Chance(0.3) ? 190 : 0,
        };
        Operation operation = Operation.Nested(Transaction.Always(
            Operation.Delete(isDescending ? KeyRange.From($"{random.Range(250, 299)}") : KeyRange.Between("1", $"{random.Range(101, 150)}")),
            Operation.Put($"{random.Range(150, 199)}", "1"),
            Operation.Range(KeyRange.All, options)));
        transaction.BeginCommand();
        TransactionBranchPath path = new TransactionBranchPath().Evaluate(operation, batch);

        long bound = ResponseSizeCalculator.Compute(operation, path.Rewind(), batch, MachineFormat.Ninth);

        Assert.InRange(ResponseSizeCalculator.Compute(operation, path.Rewind(), batch, MachineFormat.Eighth), 100_000, long.MaxValue);
        Assert.InRange(bound - SizeOf(new OperationRunner(batch, batch).Run(operation, MachineFormat.Ninth, isAwaited: true).Operation!), 0, 100);
    });

    public void Dispose() => _machine.Dispose();

    private static long SizeOf(OperationResult result) => result switch
    {
        PutResult put => put.Previous is null ? 0 : SizeOf([put.Previous]),
        DeleteResult delete => SizeOf(delete.Previous),
        RangeResult range => SizeOf(range.Items),
        TransactionResult transaction => transaction.Results.Sum(SizeOf),
        _ => throw new ArgumentOutOfRangeException(nameof(result)),
    };

    private static long SizeOf(IReadOnlyList<KeyValue> pairs) =>
        pairs.Sum(pair => (long)ResponseSizeCalculator.PairOverheadBytes + pair.Key.Length + pair.Value.Length);

    private void PutValues() =>
        Apply(1, isAwaited: true, [.. Enumerable.Range(0, Values).Select(i => Operation.Put($"large {i}", new string('v', ValueBytes)))]);

    private string? Value(string key)
    {
        using MvccReadTransaction snapshot = _machine.Store.BeginRead();
        return snapshot.Get(KeyRange.ToUtf8(key)) is { } pair ? System.Text.Encoding.UTF8.GetString(pair.Value.Span) : null;
    }

    private CollectedResults Apply(int format, bool isAwaited, params Operation[] operations)
    {
        Command[] batch = [.. operations.Select(operation => new Command(
            new LogPosition(new Term(1), new LogIndex(++_index)), CommandCodec.Encode(new OperationCommand(operation)), format))];
        CollectedResults results = new(batch.Length, isAwaited);
        _machine.Apply(batch, results);
        return results;
    }
}
