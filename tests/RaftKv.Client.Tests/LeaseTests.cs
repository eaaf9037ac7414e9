using System.Text;
using RaftKv.Client.Tests.Support;
using RaftKv.Leases;

namespace RaftKv.Client.Tests;

/// <summary>Leases, and what is built on them, wherever the store is.</summary>
public sealed class LeaseTests(Homes homes)
{
    private static readonly Coordination.LockOptions LongLease = new() { TimeToLive = Homes.LeaseTime };

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task Revoking_a_lease_deletes_its_keys(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        LeaseGrant grant = await store.Leases.GrantAsync(TimeSpan.FromMinutes(2));
        await store.PutAsync("lease/b", "", new PutOptions { Lease = grant.Id });
        await store.PutAsync("lease/a", "", new PutOptions { Lease = grant.Id });

        Assert.Equal(TimeSpan.FromMinutes(2), grant.TimeToLive);
        Assert.Equal(TimeSpan.FromMinutes(2), (await store.Leases.KeepAliveAsync(grant.Id)).TimeToLive);
        LeaseStatus status = (await store.Leases.GetAsync(grant.Id, withKeys: true))!;
        Assert.Equal(["lease/a", "lease/b"], status.Keys.Select(key => Encoding.UTF8.GetString(key.Span)));
        Assert.InRange(status.Remaining, TimeSpan.FromSeconds(1), TimeSpan.FromMinutes(2));
        Assert.Contains(grant.Id, await store.Leases.ListAsync());
        Assert.Equal(RaftKvError.LeaseTaken, await ErrorAsync(async () => await store.Leases.GrantAsync(TimeSpan.FromMinutes(1), grant.Id)));

        await store.Leases.RevokeAsync(grant.Id);
        Assert.Equal(0, await store.CountAsync(KeyRange.Prefix("lease/")));
        Assert.Null(await store.Leases.GetAsync(grant.Id));
        Assert.Equal(RaftKvError.LeaseNotFound, await ErrorAsync(async () => await store.Leases.KeepAliveAsync(grant.Id)));
        Assert.Equal(RaftKvError.LeaseNotFound, await ErrorAsync(async () => await store.Leases.RevokeAsync(grant.Id)));
        Assert.Equal(
            RaftKvError.LeaseNotFound, await ErrorAsync(async () => await store.PutAsync("lease/a", "", new PutOptions { Lease = grant.Id })));
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task A_lock_has_one_holder_at_a_time_with_increasing_fencing_tokens(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        long last;
        await using (Coordination.LockHandle first = await store.Locks.AcquireAsync("lock", LongLease))
        {
            last = first.FencingToken;
            Assert.Null(await store.Locks.TryAcquireAsync("lock"));
            await first.TransactAsync(Transactions.Transaction.Always(Transactions.Operation.Put("locked", "1")));
        }
        int holders = 0;
        await Task.WhenAll(Enumerable.Range(0, 5).Select(async _ =>
        {
            await using Coordination.LockHandle next = await store.Locks.AcquireAsync("lock", LongLease);
            Assert.Equal(1, Interlocked.Increment(ref holders));
            Assert.True(next.FencingToken > last && next.IsHeld);
            last = next.FencingToken;
            Interlocked.Decrement(ref holders);
        }));
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task Candidates_lead_one_at_a_time_and_GetLeader_returns_the_current_leader(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        List<string> turns = [];
        await Task.WhenAll(new[] { "one", "two" }.Select(async name =>
        {
            await foreach (Coordination.Leadership _ in store.Elections.LeadAsync("chair", Encoding.UTF8.GetBytes(name), LongLease))
            {
                Assert.Equal(name, Encoding.UTF8.GetString((await store.Elections.GetLeaderAsync("chair"))!.Value.Span));
                turns.Add(name);
                break;
            }
        }));
        Assert.Equal(["one", "two"], turns.Order());
        Assert.Null(await store.Elections.GetLeaderAsync("chair"));
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task Concurrent_counter_increments_return_distinct_values(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        long[] numbers = await Task.WhenAll(Enumerable.Range(0, 50).Select(_ => store.Counters.AddAsync("count").AsTask()));
        Assert.Equal(Enumerable.Range(1, 50).Select(number => (long)number), numbers.Order());
        Assert.Equal(50, await store.Counters.GetAsync("count"));
    }

    private static async Task<RaftKvError> ErrorAsync(Func<Task> call) => (await Assert.ThrowsAsync<RaftKvException>(call)).Error;
}
