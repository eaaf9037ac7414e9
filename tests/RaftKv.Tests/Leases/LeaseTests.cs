using System.Text;
using RaftKv.Leases;
using RaftKv.Tests.Support;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Tests.Leases;

/// <summary>Leases of a store of one member, as <see cref="ILeases"/> promises them.</summary>
public sealed class LeaseTests
{
    private static readonly TimeSpan _long = TimeSpan.FromMinutes(10);

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public void An_expiring_lease_deletes_all_its_keys_in_one_revision() => SimulatedMember.Run(async member =>
    {
        KeyValueStore store = member.Store;
        LeaseGrant lease = await store.Leases.GrantAsync(TimeSpan.FromMilliseconds(50), cancellationToken: Cancel);

        TransactionResult put = await store.TransactAsync(
            Transaction.Always(
                Operation.Put("a", "1", new PutOptions { Lease = lease.Id }), Operation.Put("b", "2", new PutOptions { Lease = lease.Id })),
            Cancel);
        await foreach (WatchBatch batch in store.WatchAsync(KeyRange.All, new WatchOptions { FromRevision = put.Revision + 1 }, Cancel))
        {
            Assert.Equal(["a", "b"], batch.Events.Select(change => Encoding.UTF8.GetString(change.Key.Span)));
            Assert.All(batch.Events, change => Assert.Equal((WatchEventKind.Delete, put.Revision + 1), (change.Kind, change.Revision)));
            break;
        }

        Assert.Null(await store.Leases.GetAsync(lease.Id, cancellationToken: Cancel));
        RaftKvException late = await Assert.ThrowsAsync<RaftKvException>(() => store.Leases.KeepAliveAsync(lease.Id, Cancel).AsTask());
        Assert.Equal((RaftKvError.LeaseNotFound, WriteOutcome.NotApplied), (late.Error, late.Outcome));
    });

    [Fact]
    public async Task A_lease_reports_its_keys_and_remaining_time()
    {
        await using OneMember member = await OneMember.OpenAsync();
        ILeases leases = member.Store.Leases;

        LeaseGrant own = await leases.GrantAsync(_long, id: -3, Cancel);
        LeaseGrant drawn = await leases.GrantAsync(_long, cancellationToken: Cancel);
        await member.Store.PutAsync("k", "v", new PutOptions { Lease = -3 }, Cancel);
        LeaseStatus? status = await leases.GetAsync(-3, withKeys: true, Cancel);
        LeaseGrant kept = await leases.KeepAliveAsync(-3, Cancel);

        Assert.Equal((-3, _long), (own.Id, own.TimeToLive));
        Assert.True(drawn.Id > 0);
        Assert.Equal((-3, _long), (kept.Id, kept.TimeToLive));
        Assert.Equal(_long, status!.TimeToLive);
        Assert.InRange(status.Remaining, _long / 2, _long);
        Assert.Equal("k"u8.ToArray(), Assert.Single(status.Keys).ToArray());
        Assert.Equal([drawn.Id, -3], await leases.ListAsync(Cancel));
        Assert.Equal(-3, (await member.Store.GetAsync("k", cancellationToken: Cancel))!.Lease);
    }

    [Fact]
    public async Task Revoking_a_lease_deletes_only_the_keys_still_attached_to_it()
    {
        await using OneMember member = await OneMember.OpenAsync();
        KeyValueStore store = member.Store;
        await store.Leases.GrantAsync(_long, 1, Cancel);
        await store.Leases.GrantAsync(_long, 2, Cancel);
        foreach (string key in new[] { "a", "b", "c", "d" })
            await store.PutAsync(key, key, new PutOptions { Lease = 1 }, Cancel);
        await store.PutAsync("b", "", new PutOptions { KeepsValue = true, Lease = 2 }, Cancel);
        await store.PutAsync("c", "other", new PutOptions { KeepsLease = true }, Cancel);
        await store.PutAsync("d", "free", cancellationToken: Cancel);

        await store.Leases.RevokeAsync(1, Cancel);

        RangeResult left = await store.RangeAsync(KeyRange.All, cancellationToken: Cancel);
        Assert.Equal([("b", "b", 2L), ("d", "free", 0L)], left.Items.Select(pair => (pair.KeyText, pair.ValueText, pair.Lease)));
        Assert.Equal(RaftKvError.LeaseNotFound, (await RefusedAsync(store.Leases.RevokeAsync(1, Cancel).AsTask())).Error);
    }

    [Fact]
    public async Task Invalid_lease_requests_and_put_options_are_rejected_and_write_nothing()
    {
        await using OneMember member = await OneMember.OpenAsync();
        KeyValueStore store = member.Store;
        await store.Leases.GrantAsync(_long, 1, Cancel);
        await member.PutAsync("there");
        long revision = store.Status.Revision;

        Transaction unknownLease = Transaction.Always(Operation.Put("a", "1"), Operation.Put("b", "2", new PutOptions { Lease = 9 }));
        Assert.Equal(RaftKvError.LeaseNotFound, (await RefusedAsync(store.TransactAsync(unknownLease, Cancel).AsTask())).Error);
        Assert.Equal(RaftKvError.LeaseTaken, (await RefusedAsync(store.Leases.GrantAsync(_long, 1, Cancel).AsTask())).Error);
        Assert.Equal(RaftKvError.KeyNotFound, (await RefusedAsync(Put("none", "", new PutOptions { KeepsValue = true }))).Error);
        Assert.Equal(RaftKvError.KeyNotFound, (await RefusedAsync(Put("none", "v", new PutOptions { KeepsLease = true }))).Error);
        Assert.Equal(RequestError.Contradiction, await InvalidAsync(Put("there", "v", new PutOptions { KeepsValue = true })));
        Assert.Equal(RequestError.Contradiction, await InvalidAsync(Put("there", "v", new PutOptions { KeepsLease = true, Lease = 1 })));
        Assert.Equal(RequestError.TimeToLiveOutOfRange, await InvalidAsync(store.Leases.GrantAsync(TimeSpan.Zero).AsTask()));
        Assert.Equal(RequestError.TimeToLiveOutOfRange, await InvalidAsync(store.Leases.GrantAsync(TimeSpan.MaxValue).AsTask()));

        Assert.Equal(revision, (await store.RangeAsync(KeyRange.All, cancellationToken: Cancel)).Revision);

        Task Put(string key, string value, PutOptions options) => store.PutAsync(key, value, options, Cancel).AsTask();
    }

    [Fact]
    public async Task A_transaction_can_compare_the_lease_of_a_key()
    {
        await using OneMember member = await OneMember.OpenAsync();
        await member.Store.Leases.GrantAsync(_long, 7, Cancel);
        await member.Store.PutAsync("k", "v", new PutOptions { Lease = 7 }, Cancel);

        Transaction own = Transaction.When(Compare.Lease("k").Equal(7)).Then(Operation.Put("k", "w", new PutOptions { KeepsLease = true }));
        Transaction others = Transaction.When(Compare.Lease("k").NotEqual(7)).Then(Operation.Delete("k"));

        Assert.True((await member.Store.TransactAsync(own, Cancel)).Succeeded);
        Assert.False((await member.Store.TransactAsync(others, Cancel)).Succeeded);
    }

    private static Task<RaftKvException> RefusedAsync(Task call) => Assert.ThrowsAsync<RaftKvException>(() => call);

    private static async Task<RequestError> InvalidAsync(Task call) =>
        (await Assert.ThrowsAsync<InvalidRequestException>(() => call)).Error;
}
