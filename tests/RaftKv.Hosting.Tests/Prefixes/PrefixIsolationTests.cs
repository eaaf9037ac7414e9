using System.Collections;
using System.Collections.Concurrent;
using System.Text.Json.Serialization.Metadata;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using RaftKv.Coordination;
using RaftKv.Hosting.Tests.Boundary;
using RaftKv.Raft;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Hosting.Tests.Prefixes;

/// <summary>Source: docs/using/hosting.md, "Give each tenant a key prefix". No key outside the prefix is read, written or named.</summary>
public sealed class PrefixIsolationTests
{
    private const string Prefix = "tenants/7/";

    private static readonly JsonTypeInfo<int> Number = ViewTests.ViewJson.Default.Int32;
    private static readonly string[] Neighbors = ["\0", "a", "tenants/6/a", "tenants/7", Prefix, "tenants/70", "tenants/70/a", "tenants/8/a", "z"];
    private static readonly byte[][] Keys = [[], [0], [0, 0], [.. "a"u8], [.. "a/b"u8], [.. "b"u8], [.. "z"u8], [255], [255, 255]];

    public static MatrixTheoryData<bool, string> Stacks => new([false, true], ["plain", "nested", "decorated"]);

    [Theory]
    [MemberData(nameof(Stacks))]
    public async Task Every_feature_sends_and_changes_only_keys_under_the_prefix(bool isClient, string stack)
    {
        await using ServedStore served = await ServedStore.OpenAsync(isClient);
        long start = await PutNeighborsAsync(served.Member);
        KeyRecorder recorder = new(served.Store);
        IKeyValueStore tenant = stack switch
        {
            "plain" => recorder.WithPrefix(Prefix),
            "nested" => recorder.WithPrefix("tenants/").WithPrefix("7/"),
            _ => new PassThrough(recorder.WithPrefix("tenants/")).WithPrefix("7/"),
        };
        PublicCalls calls = new(static (name, call) => Assert.True(call().Wait(Until.WaitLimit), $"'{name}' hangs."));

        await Task.Factory.StartNew(MakeCalls, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        long end = (await tenant.DeleteAsync(KeyRange.All)).Revision;

        Assert.NotEmpty(recorder.Ranges);
        Assert.DoesNotContain(recorder.Ranges, static range => !LiesUnderPrefix(range));
        Assert.DoesNotContain(await ReadEventsAsync(served.Member, start, end), static change => !LiesUnderPrefix(KeyRange.Single(change.Key)));
        Assert.Equal(Neighbors, (await served.Member.RangeAsync(KeyRange.All)).Items.Select(static pair => pair.KeyText));

        void MakeCalls()
        {
            calls.OfKeysAndLeases(tenant);
            calls.OfViews(tenant);
            calls.OfPrimitives(tenant);
            calls.OfQueues(tenant);
            calls.OfIntegrations(tenant);
        }
    }

    [Fact]
    public async Task Hosted_work_on_a_registered_prefix_sends_and_changes_only_keys_under_it()
    {
        using TemporaryFolder folder = new();
        await using KeyValueStore member = await TestHost.OpenStoreAsync();
        long start = await PutNeighborsAsync(member);
        KeyRecorder recorder = new(member);
        IKeyValueStore tenant = recorder.WithPrefix(Prefix);
        ConcurrentDictionary<string, bool> done = new();
        await using TestHost host = TestHost.Build(folder, [], builder =>
        {
            new RaftKvBuilder(builder.Services.AddSingleton(tenant).AddSingleton(done)).AddLiveConfiguration(builder.Configuration)
                .AddJob<Worker>("job", TimeSpan.FromMilliseconds(100)).AddPartitions<Worker>("partitions", 2)
                .AddQueueHandler<int, Worker>("queue", Number).AddView("view/", Number);
            builder.Services.AddDataProtection().PersistKeysToRaftKv();
        });
        await host.Host.StartAsync();

        await tenant.PutAsync("settings/Title", "live");
        await tenant.Queues.EnqueueAsync("queue", 1, Number);
        host.Services.GetDataProtector("test").Protect("text");
        await Until.True(() => done.Count == 3 && host.Services.GetRequiredService<IConfiguration>()["Title"] == "live", "all work has run");
        await host.Host.StopAsync();
        long end = (await tenant.DeleteAsync(KeyRange.All)).Revision;

        Assert.DoesNotContain(recorder.Ranges, static range => !LiesUnderPrefix(range));
        Assert.DoesNotContain(await ReadEventsAsync(member, start, end), static change => !LiesUnderPrefix(KeyRange.Single(change.Key)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Results_errors_and_events_equal_those_of_a_store_without_other_keys(bool isClient)
    {
        await using ServedStore alone = await ServedStore.OpenAsync(isClient);
        await using ServedStore shared = await ServedStore.OpenAsync(isClient);
        await alone.Member.PutAsync("gone", "");
        await alone.Member.DeleteAsync("gone");
        await shared.Member.Leases.GrantAsync(TimeSpan.FromDays(1), id: 7);
        await alone.Member.Leases.GrantAsync(TimeSpan.FromDays(1), id: 7);
        await PutNeighborsAsync(shared.Member);
        long start = await PutNeighborsAsync(shared.Member, new PutOptions { Lease = 7 });
        IKeyValueStore tenant = shared.Store.WithPrefix(Prefix);
        SplittableRandom random = new(1);

        for (int round = 0; round < 400; round++)
        {
            Func<IKeyValueStore, Task<object?>> call = DrawCall(random);
            Assert.Equal(await DescribeOutcomeAsync(call, alone.Store), await DescribeOutcomeAsync(call, tenant));
        }

        long end = (await alone.Store.PutAsync("last", "")).Revision;
        await tenant.PutAsync("last", "");
        Assert.InRange(end - start, 50, 400);
        Assert.Equal(Describe(await ReadEventsAsync(alone.Store, start, end)), Describe(await ReadEventsAsync(tenant, start, end)));
    }

    [Fact]
    public async Task The_error_for_a_dropped_value_has_the_key_without_the_prefix()
    {
        await using KeyValueStore member = await TestHost.OpenStoreAsync();
        await member.DropOldValuesAsync("tenants/"u8.ToArray());
        IKeyValueStore tenant = member.WithPrefix(Prefix);
        RangeOptions past = new() { Revision = (await tenant.PutAsync("hot", "old")).Revision };
        await tenant.PutAsync("hot", "new");
        Func<Task>[] reads =
        [
            async () => await tenant.GetAsync("hot", past),
            async () => await tenant.RangeAsync(KeyRange.All, past),
            async () => await tenant.EnumerateAsync(KeyRange.All, past).ToListAsync(),
            async () => await tenant.TransactAsync(Transaction.Always(Operation.Range(KeyRange.All, past))),
        ];

        await Assert.AllAsync(reads, static async read => Assert.Contains("'hot'", (await Assert.ThrowsAsync<CompactedException>(read)).Message));
        RaftKvException applied = await Assert.ThrowsAsync<RaftKvException>(
            async () => await tenant.TransactAsync(Transaction.Always(Operation.Put("other", ""), Operation.Range(KeyRange.All, past))));
        Assert.Equal((WriteOutcome.Applied, RaftKvError.AnswerTooLarge), (applied.Outcome, applied.Error));
        Assert.Contains("'hot'", applied.Message);
        Assert.DoesNotContain(Prefix, applied.ToString());
    }

    [Fact]
    public async Task A_cache_whose_name_occurs_in_the_prefix_drops_only_its_own_old_values()
    {
        await using KeyValueStore member = await TestHost.OpenStoreAsync();
        IKeyValueStore tenant = member.WithPrefix("cache/7/");
        PutOptions cached = new() { CachePrefix = "cache/"u8.ToArray() };
        await tenant.PutAsync("cache/k"u8.ToArray(), new byte[] { 1, 1 }, cached);
        ReadOptions past = new() { Revision = (await member.PutAsync("cache/8/k", new byte[] { 1, 1 })).Revision };

        await tenant.PutAsync("cache/k"u8.ToArray(), new byte[] { 1, 2 }, cached);
        await member.PutAsync("cache/8/k", new byte[] { 1, 2 });

        await Assert.ThrowsAsync<CompactedException>(async () => await tenant.GetAsync("cache/k", past));
        Assert.Equal([1, 1], (await member.GetAsync("cache/8/k", past))!.Value.ToArray());
    }

    [Fact]
    public async Task A_view_that_requires_a_leader_probes_a_key_under_the_prefix()
    {
        await using KeyValueStore member = await TestHost.OpenStoreAsync();
        KeyRecorder recorder = new(member);
        recorder.Context = new FakeClientContext(recorder, TimeProvider.System, NullLogger.Instance);
        IKeyValueStore tenant = recorder.WithPrefix(Prefix);
        await using PrefixView<int> view = await tenant.OpenViewAsync("v/", Number);

        Task wait = view.WaitAsync(member.Status.Revision + 1, requiresLeader: true);
        await Until.True(() => recorder.Ranges.Any(static range => range.IsSingle), "the leader is probed");
        await tenant.PutAsync("v/a", "1");
        await wait;

        Assert.DoesNotContain(recorder.Ranges, static range => !LiesUnderPrefix(range));
    }

    [Fact]
    public async Task A_transaction_that_is_nested_too_deeply_is_refused_without_a_stack_overflow()
    {
        await using KeyValueStore member = await TestHost.OpenStoreAsync();
        Transaction deep = Transaction.Always(Operation.Put("k", ""));
        for (int depth = 0; depth < 50_000; depth++)
            deep = Transaction.Always(Operation.Nested(deep));

        InvalidRequestException refusal =
            await Assert.ThrowsAsync<InvalidRequestException>(async () => await member.WithPrefix(Prefix).TransactAsync(deep));

        Assert.Equal(RequestError.TooManyOperations, refusal.Error);
    }

    private static bool LiesUnderPrefix(KeyRange range) => range.Start.Length > Prefix.Length && range.Start.Span.StartsWith("tenants/7/"u8)
        && range.End is { } end && end.Span.SequenceCompareTo("tenants/70"u8) <= 0;

    private static async Task<long> PutNeighborsAsync(KeyValueStore member, PutOptions? options = null) =>
        (await member.TransactAsync(Transaction.Always([.. Neighbors.Select(key => Operation.Put(key, "neighbor", options))]))).Revision;

    private static async Task<List<WatchEvent>> ReadEventsAsync(IKeyValueStore store, long afterRevision, long lastRevision)
    {
        using CancellationTokenSource deadline = new(Until.WaitLimit, TimeProvider.System);
        List<WatchEvent> events = [];
        WatchOptions options = new() { FromRevision = afterRevision + 1, IncludePrevious = true };
        await foreach (WatchBatch batch in store.WatchAsync(KeyRange.All, options).WithCancellation(deadline.Token))
        {
            events.AddRange(batch.Events);
            if (batch.Revision >= lastRevision)
                break;
        }
        return events;
    }

    private static Func<IKeyValueStore, Task<object?>> DrawCall(SplittableRandom random)
    {
        (byte[] key, KeyRange range) = (DrawKey(random), DrawRange(random));
        (PutOptions put, RangeOptions read) = (DrawPutOptions(random), DrawRangeOptions(random));
        Transaction transaction = DrawTransaction(random, depth: 0);
        return random.Next(12) switch
        {
            0 => async store => await store.GetAsync(key),
            1 => async store => await store.RangeAsync(range, read),
            2 => async store => await store.EnumerateAsync(range, read).ToListAsync(),
            3 => async store => await store.CountAsync(range),
            4 => async store => await store.DeleteAsync(range, new DeleteOptions { ReturnPrevious = put.ReturnPrevious }),
            5 => async store => (await store.Leases.GetAsync(7, withKeys: true))!.Keys,
            < 9 => async store => await store.PutAsync(key, put.KeepsValue ? default : "value"u8.ToArray(), put),
            _ => async store => await store.TransactAsync(transaction),
        };
    }

    private static byte[] DrawKey(SplittableRandom random) => Keys[random.Chance(0.03) ? 0 : 1 + random.Next(Keys.Length - 1)];

    private static KeyRange DrawRange(SplittableRandom random, bool mayHaveEmptyPrefix = true) => random.Next(7) switch
    {
        0 => KeyRange.All,
        1 => KeyRange.Prefix(mayHaveEmptyPrefix && random.Chance(0.5) ? default : "a"u8.ToArray()),
        2 => KeyRange.Prefix(new byte[] { 255 }),
        3 => KeyRange.From(DrawKey(random)),
        4 => KeyRange.Between(DrawKey(random), Keys[random.Next(Keys.Length)]),
        _ => KeyRange.Single(DrawKey(random)),
    };

    private static PutOptions DrawPutOptions(SplittableRandom random) => new()
    {
        ReturnPrevious = random.Chance(0.5), Lease = random.Chance(0.3) ? 7 : 0, KeepsValue = random.Chance(0.15), KeepsLease = random.Chance(0.15),
    };

    private static RangeOptions DrawRangeOptions(SplittableRandom random) => new()
    {
        Limit = random.Next(4), PageSize = 2, KeysOnly = random.Chance(0.2), CountOnly = random.Chance(0.1), Descending = random.Chance(0.2),
    };

    private static Transaction DrawTransaction(SplittableRandom random, int depth)
    {
        Compare compare = random.Chance(0.5) ? Compare.Version(DrawRange(random)).Less(2) : Compare.Value(DrawRange(random)).Equal("value");
        return Transaction.When(compare).Then(DrawOperation(), DrawOperation()).Else(DrawOperation());

        Operation DrawOperation() => random.Next(depth < 2 ? 7 : 6) switch
        {
            < 3 when DrawPutOptions(random) is var put => Operation.Put(DrawKey(random), put.KeepsValue ? default : "other"u8.ToArray(), put),
            3 => Operation.Delete(DrawRange(random, mayHaveEmptyPrefix: false), new DeleteOptions { ReturnPrevious = random.Chance(0.5) }),
            < 6 => Operation.Range(DrawRange(random), DrawRangeOptions(random)),
            _ => Operation.Nested(DrawTransaction(random, depth + 1)),
        };
    }

    private static async Task<string> DescribeOutcomeAsync(Func<IKeyValueStore, Task<object?>> call, IKeyValueStore store)
    {
        try
        {
            return Describe(await call(store));
        }
        catch (InvalidRequestException refusal) when (refusal.Error != RequestError.DuplicateKey)
        {
            // A request can have several faults, and the prefix's own checks come first.
            return "invalid";
        }
        catch (Exception error) when (error is InvalidRequestException or RaftKvException)
        {
            // A client's messages contain its server's address, and no key.
            return StoreContext.Of(store).IsClient ? $"{error.GetType()} {(error as RaftKvException)?.Error}" : error.Message;
        }
    }

    // Reflection also compares the properties that a later release adds.
    private static string Describe(object? value) => value switch
    {
        null or string or long or bool or Enum => $"{value}",
        ReadOnlyMemory<byte> bytes => Convert.ToHexString(bytes.Span),
        IEnumerable items => $"[{string.Join(", ", items.Cast<object>().Select(Describe))}]",
        _ => $"({string.Join(", ", value.GetType().GetProperties().Select(property => $"{property.Name} {Describe(property.GetValue(value))}"))})",
    };

    private sealed class Worker(ConcurrentDictionary<string, bool> done) : IScheduledJob, IPartitionWorker, IQueueHandler<int>
    {
        public Task RunAsync(JobRun run, CancellationToken cancellationToken) => Task.FromResult(done["job"] = true);

        public Task RunAsync(PartitionOwnership partition, CancellationToken cancellationToken) => Task.FromResult(done["partition"] = true);

        public Task HandleAsync(QueueDelivery<int> delivery, CancellationToken cancellationToken) => Task.FromResult(done["item"] = true);
    }
}
