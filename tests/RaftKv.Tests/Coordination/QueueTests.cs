using System.Collections.Concurrent;
using RaftKv.Coordination;
using RaftKv.Transactions;

namespace RaftKv.Tests.Coordination;

/// <summary>Queues as <see cref="Queues"/> promises them.</summary>
public sealed class QueueTests
{
    private static readonly WaitOptions NoWait = new() { WaitTimeout = TimeSpan.Zero };

    [Fact]
    public void Items_are_delivered_in_order_and_removed_when_completed() => SimulatedMember.Run(async member =>
    {
        KeyValueStore store = member.Store;
        foreach (string item in new[] { "a", "b", "c" })
            await store.Queues.EnqueueAsync("jobs", KeyRange.ToUtf8(item));

        QueueItem first = (await store.Queues.TakeAsync("jobs"))!;
        await using QueueItem? second = await store.Queues.TakeAsync("jobs");
        Assert.Equal(("a", "b"), (first.ValueText, second!.ValueText));
        await first.CompleteAsync([Operation.Put("done", first.ValueText)]);
        await second.DisposeAsync();
        await using QueueItem? again = await store.Queues.TakeAsync("jobs");

        Assert.Equal("b", again!.ValueText);
        Assert.True(again.FencingToken > second.FencingToken && first.Lost.IsCancellationRequested);
        Assert.Equal("a", (await store.GetAsync("done"))!.ValueText);
        await again.CompleteAsync();
        await (await store.Queues.TakeAsync("jobs"))!.CompleteAsync();
        Assert.Null(await store.Queues.TakeAsync("jobs", NoWait));
        Assert.Equal(0, await store.CountAsync(KeyRange.Prefix("jobs/")));
    });

    [Fact]
    public async Task Each_item_is_processed_exactly_once_by_competing_consumers()
    {
        await using OneMember member = await OneMember.OpenAsync();
        Interposed[] processes = [new(member.Store), new(member.Store)];
        ConcurrentBag<string> done = [];
        WaitOptions patient = new() { TimeToLive = TimeSpan.FromMinutes(10), WaitTimeout = Timeout.InfiniteTimeSpan };

        Task takers = Task.WhenAll(Enumerable.Range(0, 8).Select(async i =>
        {
            while (await processes[i % 2].Queues.TakeAsync("jobs", patient) is { ValueText: not "end" } item)
            {
                done.Add(item.ValueText);
                await item.CompleteAsync();
            }
        }));
        await Task.WhenAll(Enumerable.Range(0, 60).Select(i => processes[i % 2].Queues.EnqueueAsync("jobs", KeyRange.ToUtf8($"{i:d2}")).AsTask()));
        for (int i = 0; i < 8; i++)
            await member.Store.Queues.EnqueueAsync("jobs", "end"u8.ToArray());
        await takers;

        Assert.Equal(Enumerable.Range(0, 60).Select(i => $"{i:d2}"), done.Order());
    }

    [Fact]
    public void An_item_is_redelivered_when_its_consumer_dies_and_that_consumer_cannot_complete_it() => SimulatedMember.Run(async member =>
    {
        KeyValueStore store = member.Store;
        await store.Queues.EnqueueAsync("jobs", "a"u8.ToArray());
        QueueItem dead = (await store.Queues.TakeAsync("jobs"))!;
        Task<QueueItem?> waiting = store.Queues.TakeAsync("jobs").AsTask();
        await UntilWaitingAsync(member, 1);
        await member.SettleAsync();
        Assert.False(waiting.IsCompleted);

        await store.Leases.RevokeAsync(dead.WaitEntry.Lease.Id);
        QueueItem? next = await waiting;

        RaftKvException late = await Assert.ThrowsAsync<RaftKvException>(() => dead.CompleteAsync([Operation.Put("done", "twice")]).AsTask());
        Assert.Equal((RaftKvError.LeaseNotFound, WriteOutcome.NotApplied), (late.Error, late.Outcome));
        await next!.CompleteAsync([Operation.Put("done", "once")]);
        Assert.Equal("once", (await store.GetAsync("done"))!.ValueText);
    });

    [Fact]
    public void A_paused_consumer_resumes_waiting_and_a_cancelled_consumer_leaves_no_key() => SimulatedMember.Run(async member =>
    {
        KeyValueStore store = member.Store;
        ManualTime time = new();
        WaitOptions patient = new() { WaitTimeout = Timeout.InfiniteTimeSpan };
        Task<QueueItem?> frozen = new CoordinationServices(store, time).Queues.TakeAsync("jobs", patient).AsTask();
        await UntilWaitingAsync(member, 1);
        using CancellationTokenSource givesUp = new();
        Task<QueueItem?> cancelled = store.Queues.TakeAsync("jobs", patient, givesUp.Token).AsTask();
        await UntilWaitingAsync(member, 2);

        time.Advance(TimeSpan.FromHours(1));
        givesUp.Cancel();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled);
        await store.Queues.EnqueueAsync("jobs", "a"u8.ToArray());

        await (await frozen)!.CompleteAsync();
        Assert.Equal(0, await store.CountAsync(KeyRange.Prefix("jobs/")));
    });

    [Fact]
    public void Idle_consumers_of_several_processes_send_no_requests() => SimulatedMember.Run(async member =>
    {
        InterposedClient store = new(member.Store);
        ManualTime time = new();
        using CancellationTokenSource stop = new();
        CoordinationServices[] processes = [new(store, time), new(store, time)];
        Task consumers = Task.WhenAll(
            Enumerable.Range(0, 2).Select(i => processes[i].Queues.TakeAsync("jobs", LockTests.TenMinutes, stop.Token).AsTask()));
        await UntilWaitingAsync(member, 2);
        await member.SettleAsync();
        long revision = await member.Store.ReadBarrierAsync();

        int calls = store.Calls.Count;
        time.Advance(TimeSpan.FromSeconds(5));

        await member.SettleAsync();
        Assert.Equal((calls, revision), (store.Calls.Count, await member.Store.ReadBarrierAsync()));
        stop.Cancel();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => consumers);
    });

    [Fact]
    public async Task The_status_ignores_the_applications_keys_and_follows_the_clock_of_expiring_keys()
    {
        ManualTime time = new() { Epoch = DateTimeOffset.UnixEpoch };
        await using OneMember member = await OneMember.OpenAsync(leaseTime: time);
        KeyValueStore store = member.Store;
        foreach (string key in new[] { "jobs/dead/0001", "jobs/items/0001", "jobs/items/0002" })
            await store.PutAsync(key, "record");
        await store.Queues.EnqueueAsync("jobs", "a"u8.ToArray());

        time.Advance(TimeSpan.FromHours(1));

        Assert.Equal("Depth = 1, Ready = 1, DeadLetters = 0, OldestAge = 01:00:00", $"{await store.Queues.GetStatusAsync("jobs")}");
    }

    [Fact]
    public void Parallel_takes_without_a_wait_return_null_only_when_no_item_is_ready() => SimulatedMember.Run(3, null, async member =>
    {
        await Task.WhenAll(Enumerable.Range(0, 100).Select(i => member.Store.Queues.EnqueueAsync("jobs", KeyRange.ToUtf8($"{i}")).AsTask()));

        foreach (int expected in (int[])[48, 48, 4, 0])
        {
            QueueItem?[] taken =
                await Task.WhenAll(Enumerable.Range(0, 48).Select(i => member.Stores[i % 3].Queues.TakeAsync("jobs", NoWait).AsTask()));
            Assert.Equal(expected, taken.OfType<QueueItem>().DistinctBy(static item => item.ValueText).Count());
        }
        foreach (KeyValueStore store in member.Stores)
        {
            await member.Store.Queues.EnqueueAsync("jobs", default);
            Assert.NotNull(await store.Queues.TakeAsync("jobs", NoWait));
        }
    });

    [Fact]
    public void An_item_that_replaces_a_manually_deleted_delayed_item_is_delivered() => SimulatedMember.Run(async member =>
    {
        KeyValueStore store = member.Store;
        await Task.WhenAll(Enumerable.Range(0, 100).Select(_ => store.Queues.EnqueueAsync("jobs", default, TimeSpan.FromDays(1)).AsTask()));
        Task<QueueItem?> waiting = store.Queues.TakeAsync("jobs").AsTask();
        await member.SettleAsync();
        string deleted = (await store.RangeAsync(KeyRange.Prefix("jobs/items/"))).Items[50].KeyText;

        await store.TransactAsync(Transaction.Always(Operation.Delete(deleted), await store.Queues.PrepareEnqueueAsync("jobs", "new"u8.ToArray())));

        Assert.Equal("new", (await waiting)?.ValueText);
    });

    [Fact, Long]
    public void A_backlog_that_outgrows_a_consumers_view_is_delivered_in_order() => SimulatedMember.Run(async member =>
    {
        Queues queues = member.Store.Queues;
        (List<string> sent, List<string> received) = ([], []);
        Assert.Null(await queues.TakeAsync("jobs", NoWait));
        while (sent.Count < 2200)
            sent.AddRange(await Task.WhenAll(Enumerable.Range(0, 100).Select(_ => queues.ScheduleAsync("jobs", default).AsTask())));

        while (received.Count < sent.Count)
        {
            QueueItem?[] taken = await Task.WhenAll(Enumerable.Range(0, 50).Select(_ => queues.TakeAsync("jobs", NoWait).AsTask()));
            received.AddRange(taken.Select(static item => item!.Id));
            await Task.WhenAll(taken.Select(static item => item!.CompleteAsync().AsTask()));
        }

        Assert.Equal(sent.Order(StringComparer.Ordinal), received);
    });

    [Fact]
    public async Task Claims_fit_into_a_low_limit_of_operations()
    {
        using TemporaryFolder folder = new();
        await using KeyValueStore store = await KeyValueStore.OpenAsync(
            new KeyValueStoreOptions { DataDirectory = folder.Path, TransactionOperationsMax = 8, RequestTimeout = OneMember.RequestTime });
        await Task.WhenAll(Enumerable.Range(0, 20).Select(_ => store.Queues.EnqueueAsync("jobs", default).AsTask()));

        QueueItem?[] taken = await Task.WhenAll(Enumerable.Range(0, 20).Select(_ => store.Queues.TakeAsync("jobs", LockTests.TenMinutes).AsTask()));

        Assert.Equal(20, taken.DistinctBy(static item => item!.Id).Count());
    }

    private static Task UntilWaitingAsync(SimulatedMember member, int processes) =>
        member.UntilAsync(
            async () => await member.Store.CountAsync(new QueueKeyLayout("jobs").WaitingProcessKeys.AllKeys) == processes, "the consumers wait");
}
