using Grpc.Net.Client;
using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;
using RaftKv.Transactions;

namespace RaftKv.Client.Tests.Queues;

/// <summary>Attempts, delays, dead letters and transactions of a queue, embedded and through the client.</summary>
public sealed class QueueRetryTests(Homes homes)
{
    private static readonly TakeOptions NoWait = new() { WaitTimeout = TimeSpan.Zero, TimeToLive = Homes.LeaseTime };
    private static readonly TakeOptions Twice = new() { WaitTimeout = TimeSpan.Zero, TimeToLive = Homes.LeaseTime, AttemptsMax = 2 };

    public static TheoryData<Home> Kinds { get; } = [Home.Embedded, Home.Server, Homes.EtcdRow];

    [Theory, MemberData(nameof(Kinds))]
    public async Task An_item_out_of_attempts_is_a_dead_letter_until_requeued_or_deleted(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        await store.Queues.EnqueueAsync("letters", "thrown"u8.ToArray());
        await (await store.Queues.TakeAsync("letters", Twice))!.AbandonAsync(reason: "first");
        QueueItem last = (await store.Queues.TakeAsync("letters", Twice))!;
        Assert.Equal((2, "first", true), (last.Attempt, last.PreviousReason, last.IsLastAttempt));
        await last.AbandonAsync(Homes.LeaseTime, "second\nline");
        await store.Queues.EnqueueAsync("letters", "crashed"u8.ToArray());
        for (int attempt = 1; attempt <= 2; attempt++)
            await store.Leases.RevokeAsync((await store.Queues.TakeAsync("letters", Twice))!.WaitEntry.Lease.Id);

        Assert.Null(await store.Queues.TakeAsync("letters", Twice));
        List<DeadLetter> dead = await store.Queues.ListDeadLettersAsync("letters").ToListAsync();
        Assert.Equal(
            [("thrown", 2, "second\nline"), ("crashed", 2, "The last attempt did not finish")],
            dead.Select(one => (one.ValueText, one.Attempts, one.Reason?.Split(':')[0])));
        QueueStatus status = await store.Queues.GetStatusAsync("letters");
        Assert.Equal((0, 0, 2, TimeSpan.Zero), (status.Depth, status.Ready, status.DeadLetters, status.OldestAge));

        Assert.True(await store.Queues.RequeueDeadLetterAsync("letters", dead[0].Id));
        Assert.True(await store.Queues.DeleteDeadLetterAsync("letters", dead[1].Id));
        QueueItem again = (await store.Queues.TakeAsync("letters", Twice))!;
        Assert.False(await store.Queues.RequeueDeadLetterAsync("letters", dead[0].Id));
        Assert.False(await store.Queues.DeleteDeadLetterAsync("letters", dead[0].Id));
        Assert.Equal(("thrown", 1), (again.ValueText, again.Attempt));
        await again.CompleteAsync();
        Assert.Equal(0, await store.CountAsync(KeyRange.Prefix("letters/")));
    }

    [Theory, MemberData(nameof(Kinds))]
    public async Task A_delayed_item_is_delivered_when_its_lease_is_gone(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        await store.Queues.EnqueueAsync("later", "enqueued"u8.ToArray(), Homes.LeaseTime);
        await store.Queues.EnqueueAsync("later", "abandoned"u8.ToArray());
        await using (QueueItem? first = await store.Queues.TakeAsync("later", NoWait))
            await first!.AbandonAsync(Homes.LeaseTime * 2);
        Assert.Null(await store.Queues.TakeAsync("later", NoWait));

        List<(string, int)> received = [];
        foreach (KeyValue claim in (await store.RangeAsync(KeyRange.Prefix("later/taken/"))).Items)
        {
            Task<QueueItem?> waiting = store.Queues.TakeAsync("later", new WaitOptions { TimeToLive = Homes.LeaseTime }).AsTask();
            await RevokeSharedLeaseAsync(home, claim.Lease);
            QueueItem item = (await waiting)!;
            received.Add((item.ValueText, item.Attempt));
            await item.CompleteAsync();
        }

        Assert.Equal([("enqueued", 1), ("abandoned", 2)], received);
    }

    [Theory, MemberData(nameof(Kinds))]
    public async Task Items_are_enqueued_in_order_and_only_if_their_transaction_commits(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        List<Operation> writes = [Operation.Put("outbox-order", "1")];
        foreach (char letter in "abcde")
            writes.Add(await store.Queues.PrepareEnqueueAsync("outbox", KeyRange.ToUtf8($"{letter}")));
        Transaction once = Transaction.When(Compare.Version("outbox-order").Equal(0));
        await store.TransactAsync(once.Then(writes));
        await store.TransactAsync(once.Then(await store.Queues.PrepareEnqueueAsync("outbox", "refused"u8.ToArray())));
        await store.TransactAsync(async transaction =>
        {
            string? order = await transaction.GetAsync("outbox-order");
            await store.Queues.EnqueueAsync(transaction, "outbox", KeyRange.ToUtf8(order!));
            if (order == "1")
                await store.PutAsync("outbox-order", "2");
        });

        string received = "";
        while (await store.Queues.TakeAsync("outbox", NoWait) is { } item)
        {
            received += item.ValueText;
            Assert.False(await item.TryCompleteAsync(once));
            await item.CompleteAsync([.. Enumerable.Range(0, 124).Select(i => Operation.Put($"outbox-results/{i}", ""))]);
        }

        Assert.Equal("abcde2", received);
    }

    [Theory, MemberData(nameof(Kinds))]
    public async Task An_item_keeps_its_ID_through_retries_and_can_be_canceled_in_every_state(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        string retried = await store.Queues.ScheduleAsync("renewals", default, DateTimeOffset.UnixEpoch);
        (string dated, Operation add) = await store.Queues.PrepareScheduleAsync("renewals", default, DateTimeOffset.UnixEpoch.AddYears(99));
        await store.TransactAsync(Transaction.Always(add));
        string delayed = await store.Queues.ScheduleAsync("renewals", default, Homes.LeaseTime * 5);
        for (int attempt = 1; attempt <= 3; attempt++)
            await (await store.Queues.TakeAsync("renewals", NoWait))!.AbandonAsync();
        await using QueueItem running = (await store.Queues.TakeAsync("renewals", NoWait))!;
        Assert.Equal((retried, 4), (running.Id, running.Attempt));

        Assert.True(await store.Queues.CancelAsync("renewals", retried));
        Assert.True(await store.TransactAsync(transaction => store.Queues.CancelAsync(transaction, "renewals", dated).AsTask()));
        await store.TransactAsync(Transaction.Always(store.Queues.PrepareCancel("renewals", delayed)));

        Assert.False(await store.Queues.CancelAsync("renewals", retried));
        Assert.Equal(RaftKvError.LeaseNotFound, (await Assert.ThrowsAsync<RaftKvException>(() => running.CompleteAsync().AsTask())).Error);
        Assert.Equal(0, await store.CountAsync(KeyRange.Prefix("renewals/")));
    }

    [Theory, MemberData(nameof(Kinds))]
    public async Task An_operator_lists_pauses_and_retries_the_items_of_every_state(Home home)
    {
        Coordination.Queues queues = (await homes.OpenAsync(home)).Queues;
        TakeOptions once = new() { WaitTimeout = TimeSpan.Zero, TimeToLive = Homes.LeaseTime, AttemptsMax = 1 };
        foreach (char letter in "abcde")
            await queues.EnqueueAsync("operated", KeyRange.ToUtf8($"{letter}"));
        for (int i = 0; i < 3; i++)
            await (await queues.TakeAsync("operated", once))!.AbandonAsync(reason: "fatal");
        await (await queues.TakeAsync("operated", Twice))!.AbandonAsync(Homes.LeaseTime * 6, "later");
        await using QueueItem? hung = await queues.TakeAsync("operated", Twice);

        QueueItemPage first = await queues.ListItemsAsync("operated", QueueItemState.Dead, limit: 2);
        QueueItemPage last = await queues.ListItemsAsync("operated", QueueItemState.Dead, first.Next, limit: 2);
        QueueItemInfo delayed = Assert.Single((await queues.ListItemsAsync("operated", QueueItemState.Delayed)).Items);
        QueueItemInfo running = Assert.Single((await queues.ListItemsAsync("operated", QueueItemState.Running)).Items);
        Assert.Equal(["a fatal", "b fatal", "c fatal"], first.Items.Concat(last.Items).Select(static item => $"{item.ValueText} {item.Reason}"));
        Assert.Equal((null, "later", Homes.LeaseTime * 6), (last.Next, delayed.Reason, delayed.DueTime - delayed.Since));
        Assert.True(running is { ValueText: "e", Attempts: 1, Replica.Length: > 0, Since: not null, IsOverdue: false });

        await queues.PauseAsync("operated");
        foreach (QueueItemInfo item in (QueueItemInfo[])[first.Items[0], delayed, running])
            Assert.True(await queues.RetryNowAsync("operated", item.Id));
        Assert.Equal(2, await queues.RequeueDeadLettersAsync("operated"));
        Assert.Null(await queues.TakeAsync("operated", Twice));
        Assert.True(await queues.GetStatusAsync("operated") is { IsPaused: true, Ready: 5 });
        await queues.ResumeAsync("operated");

        QueueItem?[] taken = await Task.WhenAll(Enumerable.Range(0, 5).Select(_ => queues.TakeAsync("operated", Twice).AsTask()));
        Assert.Equal("a1b1c1d2e1", string.Concat(taken.Select(static item => $"{item!.ValueText}{item.Attempt}")));
        await Task.WhenAll(taken.Select(static item => item!.CompleteAsync().AsTask()));
    }

    [Fact]
    public async Task Disposing_an_item_keeps_the_retry_delay_after_an_abandon_with_an_unknown_outcome()
    {
        Interposed store = new(await homes.OpenAsync(Home.Embedded));
        await store.Queues.EnqueueAsync("unknown", default);
        QueueItem item = (await store.Queues.TakeAsync("unknown", NoWait))!;
        store.After = call => call == "Transact" ? throw new RaftKvException("Lost.", WriteOutcome.Unknown) : Task.CompletedTask;
        await Assert.ThrowsAsync<RaftKvException>(() => item.AbandonAsync(Homes.LeaseTime * 3).AsTask());
        store.After = _ => Task.CompletedTask;

        await item.DisposeAsync();

        Assert.Null(await store.Queues.TakeAsync("unknown", NoWait));
    }

    [Fact]
    public async Task Claims_of_manually_deleted_items_are_removed_and_do_not_hide_other_items()
    {
        IKeyValueStore store = await homes.OpenAsync(Home.Embedded);
        await Task.WhenAll(Enumerable.Range(0, 40).Select(_ => store.Queues.EnqueueAsync("purged", default, Homes.LeaseTime * 4).AsTask()));
        await store.DeleteAsync(KeyRange.Prefix("purged/items/"));
        await Task.WhenAll(Enumerable.Range(0, 40).Select(_ => store.Queues.EnqueueAsync("purged", default).AsTask()));

        for (int i = 0; i < 40; i++)
            await (await store.Queues.TakeAsync("purged", NoWait))!.CompleteAsync();

        Assert.Equal(0, await store.CountAsync(KeyRange.Prefix("purged/")));
    }

    [Fact]
    public async Task An_item_near_the_request_size_limit_can_be_retried_and_dead_lettered()
    {
        IKeyValueStore store = await homes.OpenAsync(Home.Embedded);
        byte[] value = new byte[new KeyValueStoreOptions().RequestBytesMax - 150];
        await store.Queues.EnqueueAsync("large-items", value);

        for (int attempt = 1; attempt <= 2; attempt++)
            await (await store.Queues.TakeAsync("large-items", Twice))!.AbandonAsync();

        Assert.Equal(value.Length, (await store.Queues.ListDeadLettersAsync("large-items").SingleAsync()).Value.Length);
    }

    [Fact]
    public async Task A_negative_delay_and_an_AttemptsMax_of_zero_are_rejected()
    {
        IKeyValueStore store = await homes.OpenAsync(Home.Embedded);

        await Assert.ThrowsAsync<InvalidRequestException>(() => store.Queues.EnqueueAsync("refused", default, Timeout.InfiniteTimeSpan).AsTask());
        await Assert.ThrowsAsync<InvalidRequestException>(() => store.Queues.TakeAsync("refused", new TakeOptions { AttemptsMax = 0 }).AsTask());
        Assert.False(await store.Queues.DeleteDeadLetterAsync("refused", "7"));
    }

    // Only a server's API revokes a lease that expiring keys share.
    private async Task RevokeSharedLeaseAsync(Home home, long lease)
    {
        if (await homes.OpenAsync(home) is KeyValueStore member)
        {
            await member.RevokeLeaseAsync(lease);
            return;
        }
        using GrpcChannel channel = GrpcChannel.ForAddress(await homes.AddressAsync(home));
        await new Etcd.Wire.Lease.LeaseClient(channel).LeaseRevokeAsync(new Etcd.Wire.LeaseRevokeRequest { ID = lease });
    }
}
