using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests.Transactions;

/// <summary>What may be sent: etcd's rules for transactions, and the limits of the options.</summary>
public sealed class StoreRequestValidatorTests
{
    private static readonly StoreRequestValidator Rules =
        new(keyBytesMax: 32 * 1024, requestBytesMax: 3 * 512 * 1024, transactionOperationsMax: 128);

    [Fact]
    public void Two_puts_of_one_key_in_a_branch_are_refused() =>
        Refused(Transaction.Always(Operation.Put("a", "1"), Operation.Put("a", "2")));

    [Fact]
    public void The_two_branches_may_put_the_same_key() =>
        Rules.CheckTransaction(Transaction.When().Then(Operation.Put("a", "1")).Else(Operation.Put("a", "2")));

    [Fact]
    public void The_two_branches_of_a_nested_transaction_may_put_the_same_key() =>
        Rules.CheckTransaction(Transaction.Always(Operation.Nested(
            Transaction.When().Then(Operation.Put("a", "1")).Else(Operation.Put("a", "2")))));

    [Fact]
    public void A_nested_put_may_not_repeat_a_put_of_its_parent() =>
        Refused(Transaction.Always(Operation.Put("a", "1"), Operation.Nested(Transaction.Always(Operation.Put("a", "2")))));

    [Fact]
    public void A_nested_put_may_not_repeat_a_put_of_a_sibling() =>
        Refused(Transaction.Always(
            Operation.Nested(Transaction.Always(Operation.Put("a", "1"))),
            Operation.Nested(Transaction.When().Else(Operation.Put("a", "2")))));

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_put_inside_a_deleted_range_is_refused_in_either_order(bool putFirst)
    {
        Operation put = Operation.Put("b", "1");
        Operation delete = Operation.Delete(KeyRange.Between("a", "c"));
        Refused(putFirst ? Transaction.Always(put, delete) : Transaction.Always(delete, put));
    }

    [Fact]
    public void A_nested_put_inside_an_outer_deleted_range_is_refused() =>
        Refused(Transaction.Always(Operation.Nested(Transaction.Always(Operation.Put("b", "1"))), Operation.Delete("b")));

    [Fact]
    public void A_put_inside_a_nested_deleted_range_is_refused() =>
        Refused(Transaction.Always(Operation.Put("b", "1"), Operation.Nested(Transaction.Always(Operation.Delete("b")))));

    [Fact]
    public void Deletions_may_overlap() =>
        Rules.CheckTransaction(Transaction.Always(Operation.Delete(KeyRange.Prefix("a")), Operation.Delete("ab")));

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_put_inside_a_deletion_without_an_end_is_refused_in_either_order(bool putFirst)
    {
        Operation put = Operation.Put("zz", "1");
        foreach (KeyRange open in new[] { KeyRange.From("a"), KeyRange.All })
            Refused(putFirst ? Transaction.Always(put, Operation.Delete(open)) : Transaction.Always(Operation.Delete(open), put), "zz");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_nested_put_inside_a_nested_deletion_is_refused_in_either_order(bool putFirst)
    {
        Operation put = Operation.Nested(Transaction.Always(Operation.Put("b", "1")));
        Operation delete = Operation.Nested(Transaction.When().Else(Operation.Delete(KeyRange.Between("a", "c"))));
        Refused(putFirst ? Transaction.Always(put, delete) : Transaction.Always(delete, put), "b");
    }

    [Fact]
    public void One_branch_of_a_nested_transaction_may_put_what_the_other_deletes() =>
        Rules.CheckTransaction(Transaction.Always(Operation.Nested(
            Transaction.When().Then(Operation.Put("b", "1")).Else(Operation.Delete(KeyRange.All)))));

    [Fact]
    public void A_put_outside_the_deleted_ranges_is_allowed() => Rules.CheckTransaction(Transaction.Always(
        Operation.Put("a", "1"), Operation.Delete(KeyRange.Between("b", "d")), Operation.Delete(KeyRange.Between("c", "e")),
        Operation.Delete(KeyRange.Between("z", "a")), Operation.Delete("x"), Operation.Put("e", "1"), Operation.Put("y", "1")));

    // The reference has no cleverness: it pairs every write with every other that could run beside it.
    [Fact]
    public void A_transaction_is_rejected_exactly_when_it_writes_a_key_twice() => Rounds.Run(3000, random =>
    {
        Transaction drawn = new CommandGenerator(random).AnyTransaction(2);
        bool writesTwice = Clashes(drawn.Success) || Clashes(drawn.Failure);

        Exception? refusal = Record.Exception(() => BranchWriteSet.CheckNoDuplicateWrites(drawn));

        Assert.Equal(writesTwice, refusal is InvalidRequestException);
    });

    [Fact]
    public void All_nesting_levels_share_one_operation_limit()
    {
        Rules.CheckTransaction(Nested(outer: 101, inner: 27));

        InvalidRequestException refusal = Assert.Throws<InvalidRequestException>(
            () => Rules.CheckTransaction(Nested(outer: 101, inner: 28)));

        Assert.Equal(RequestError.TooManyOperations, refusal.Error);
        Assert.Contains("128", refusal.Message, StringComparison.Ordinal);
        Assert.Contains("129", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void An_empty_key_is_rejected_in_any_operation_or_condition()
    {
        Operation[] operations = [Operation.Put("", "v"), Operation.Delete(""), Operation.Get("")];
        foreach (Operation operation in operations)
        {
            Assert.Equal(RequestError.KeyEmpty, Assert.Throws<InvalidRequestException>(() =>
                Rules.CheckTransaction(Transaction.Always(Operation.Nested(Transaction.When().Else(operation))))).Error);
        }
        Assert.Equal(RequestError.KeyEmpty, Assert.Throws<InvalidRequestException>(() =>
            Rules.CheckTransaction(Transaction.When(Compare.Version("").Equal(0)))).Error);
    }

    [Fact]
    public void A_key_over_the_limit_is_rejected_with_its_size_and_the_limit()
    {
        Rules.CheckKey(new byte[32 * 1024]);

        InvalidRequestException refusal = Assert.Throws<InvalidRequestException>(() => Rules.CheckKey(new byte[(32 * 1024) + 1]));

        Assert.Equal("The key has 32769 bytes, the limit is 32768 (KeyBytesMax).", refusal.Message);
        Assert.Equal(RequestError.KeyTooLong, refusal.Error);
    }

    [Fact]
    public void A_request_over_the_limit_is_rejected_with_its_size_and_the_limit()
    {
        Rules.CheckRequestSize(3 * 512 * 1024);

        InvalidRequestException refusal = Assert.Throws<InvalidRequestException>(() => Rules.CheckRequestSize((3 * 512 * 1024) + 1));

        Assert.Equal("The request has 1572865 bytes, the limit is 1572864 (option RequestBytesMax).", refusal.Message);
    }

    [Fact]
    public void A_transaction_is_read_only_when_no_branch_at_any_depth_can_write()
    {
        Assert.True(Transaction.When().IsReadOnly);
        Assert.True(Transaction.Always(Operation.Get("a"), Operation.Nested(Transaction.When().Else(Operation.Get("b")))).IsReadOnly);
        Assert.False(Transaction.When().Else(Operation.Nested(Transaction.Always(Operation.Delete("b")))).IsReadOnly);
    }

    private static Transaction Nested(int outer, int inner)
    {
        Transaction nested = Transaction.Always([.. Enumerable.Range(0, inner).Select(i => Operation.Put($"inner{i}", ""))]);
        return Transaction.Always(
            [.. Enumerable.Range(0, outer - 1).Select(i => Operation.Put($"outer{i}", "")), Operation.Nested(nested)]);
    }

    private static void Refused(Transaction transaction, string key = "")
    {
        InvalidRequestException refusal = Assert.Throws<InvalidRequestException>(() => Rules.CheckTransaction(transaction));
        Assert.Equal(RequestError.DuplicateKey, refusal.Error);
        Assert.Contains($"'{key}", refusal.Message, StringComparison.Ordinal);
    }

    private static bool Clashes(IReadOnlyList<Operation> branch)
    {
        List<Operation>[] writes = [.. branch.Select(operation => Writes(operation).ToList())];
        bool inside = branch.OfType<TransactionOperation>().Any(nested =>
            Clashes(nested.Transaction.Success) || Clashes(nested.Transaction.Failure));
        return inside || writes.Where((mine, i) => writes.Skip(i + 1).Any(others => Clashes(mine, others))).Any();
    }

    private static bool Clashes(List<Operation> some, List<Operation> others) =>
        some.Exists(one => others.Exists(other => Clash(one, other)));

    private static IEnumerable<Operation> Writes(Operation operation) => operation switch
    {
        TransactionOperation nested => nested.Transaction.Success.Concat(nested.Transaction.Failure).SelectMany(Writes),
        RangeOperation => [],
        _ => [operation],
    };

    private static bool Clash(Operation one, Operation other) => (one, other) switch
    {
        (PutOperation a, PutOperation b) => a.Key.Span.SequenceEqual(b.Key.Span),
        (PutOperation put, DeleteOperation delete) => delete.Keys.Contains(put.Key.Span),
        (DeleteOperation delete, PutOperation put) => delete.Keys.Contains(put.Key.Span),
        _ => false,
    };
}
