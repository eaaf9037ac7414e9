namespace RaftKv.Released.Behavior;

internal static class TransactionScenarios
{
    public static async Task PlainAsync(Observer see)
    {
        await using TestStore test = await TestStore.OpenAsync(see);
        IKeyValueStore store = test.Store;
        Transaction create = Transaction.When(Compare.Version("a").Equal(0))
            .Then(Operation.Put("a", "5"), Operation.Get("a")).Else(Operation.Get("a"));
        await RunAsync("then", create);
        await RunAsync("else", create);
        await RunAsync("empty", Transaction.Always());
        await RunAsync("all kinds of operations", Transaction.Always(
            Operation.Put("b", "6", new PutOptions { ReturnPrevious = true }), Operation.Delete("a", new DeleteOptions { ReturnPrevious = true }),
            Operation.Range(KeyRange.All), Operation.Nested(Transaction.When(Compare.Version("b").Equal(0)).Then(Operation.Put("c", "7")))));
        await RunAsync("read of an earlier revision", Transaction.Always(Operation.Range(KeyRange.All, new RangeOptions { Revision = 2 })));
        await RunAsync("two puts of a key", Transaction.Always(Operation.Put("d", "1"), Operation.Put("d", "2")));
        await RunAsync("put and delete of a key", Transaction.Always(Operation.Put("d", "1"), Operation.Delete(KeyRange.All)));
        await RunAsync("missing lease", Transaction.Always(Operation.Put("d", "1"), Operation.Put("e", "1", new PutOptions { Lease = 9 })));
        await see.CallAsync("keys after the failures", () => store.CountAsync(KeyRange.All));

        (string Name, Compare Condition)[] conditions =
        [
            ("value equal", Compare.Value("b").Equal("6")),
            ("value greater", Compare.Value("b").Greater("51"u8.ToArray())),
            ("value of a missing key equal", Compare.Value("z").Equal("")),
            ("value of a missing key not equal", Compare.Value("z").NotEqual("x")),
            ("created before", Compare.CreateRevision("b").Less(3)),
            ("modified after", Compare.ModRevision("b").Greater(2)),
            ("no lease", Compare.Lease("b").Equal(0)),
            ("versions of a range", Compare.Version(KeyRange.All).Equal(1)),
            ("versions of an empty range", Compare.Version(KeyRange.Prefix("z")).NotEqual(0)),
        ];
        foreach ((string name, Compare condition) in conditions)
            await see.CallAsync(name, async () => (await store.TransactAsync(Transaction.When(condition))).Succeeded);

        Task RunAsync(string what, Transaction transaction) => see.CallAsync(what, () => store.TransactAsync(transaction));
    }

    public static async Task OptimisticAsync(Observer see)
    {
        await using TestStore test = await TestStore.OpenAsync(see);
        IKeyValueStore store = test.Store;
        await store.PutAsync("o/a", "1");
        await see.CallAsync("reads its own writes", () => store.TransactAsync(async transaction =>
        {
            transaction.Put("o/b", "2");
            transaction.Delete("o/a");
            return new object?[]
            {
                await transaction.GetAsync("o/a"), await transaction.GetAsync("o/b", Json.Default.Int32),
                await transaction.CountAsync(KeyRange.Prefix("o/")), await transaction.RangeAsync(KeyRange.Prefix("o/")),
            };
        }));
        await see.CallAsync("attempts after a change of a key", () => AttemptsAsync(async transaction => await transaction.GetAsync("o/b"), "o/b"));
        await see.CallAsync("attempts after a change of another key", () => AttemptsAsync(async transaction => await transaction.GetAsync("x"), "y"));
        await see.CallAsync("attempts after an insert into a range", () => AttemptsAsync(
            async transaction => await transaction.RangeAsync(KeyRange.Prefix("o/")), "o/c"));
        await see.CallAsync("reads one snapshot", () => store.TransactAsync(async transaction =>
        {
            string? first = await transaction.GetAsync("o/b");
            await store.PutAsync("o/c", "later");
            return $"{first} and {await transaction.GetAsync("o/c")}";
        }));
        await see.CallAsync("function throws", () => store.TransactAsync(transaction =>
        {
            transaction.Put("o/never", "1");
            throw new FormatException();
        }));
        await see.CallAsync("too many writes", () => store.TransactAsync(transaction =>
        {
            for (int i = 0; i < 129; i++)
                transaction.Put($"o/many/{i}", "1");
            return Task.CompletedTask;
        }));
        OptimisticTransaction ended = await store.TransactAsync(transaction => Task.FromResult(transaction));
        await see.CallAsync("use after the end", () => ended.GetAsync("o/b"));
        await see.CallAsync("keys", () => store.RangeAsync(KeyRange.All));

        async ValueTask<int> AttemptsAsync(Func<OptimisticTransaction, Task> read, string changedKey)
        {
            int attempts = 0;
            await store.TransactAsync(async transaction =>
            {
                await read(transaction);
                if (++attempts == 1)
                    await store.PutAsync(changedKey, "changed");
                transaction.Put("result", "written");
            });
            return attempts;
        }
    }
}
