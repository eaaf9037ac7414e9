using RaftKv.Coordination;
using RaftKv.Tests.Coordination;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Boundary;

/// <summary>Source: docs/guarantees.md, "Your code".</summary>
public sealed class ThrowingDecoratorTests
{
    private static readonly LockOptions Brief = new() { TimeToLive = TimeSpan.FromSeconds(1) };
    private static readonly LockOptions Lasting = new() { TimeToLive = TimeSpan.FromHours(1) };

    public static TheoryData<string> Failures => ["timeout", "canceled", "disposed"];

    [Theory]
    [MemberData(nameof(Failures))]
    public void A_release_that_throws_has_an_unknown_outcome_and_revokes_only_its_own_lease(string failure) => SimulatedMember.Run(async member =>
    {
        PassThrough store = new(member.Store);
        LockHandle held = await store.Locks.AcquireAsync("a", Lasting);
        LockHandle other = await store.Locks.AcquireAsync("b", Lasting);
        ThrowOnce(store, "Transact", failure);

        Assert.Equal(ReleaseOutcome.Unknown, await held.ReleaseAsync());

        Assert.Equal([other.WaitEntry.Lease.Id], await member.Store.Leases.ListAsync());
        Assert.Single(member.Log.Warnings, static line => line.EventId == 379);
    });

    [Fact]
    public void A_lock_expires_if_its_release_and_its_revocation_both_throw() => SimulatedMember.Run(async member =>
    {
        PassThrough store = new(member.Store);
        LockHandle held = await store.Locks.AcquireAsync("a", Brief);
        store.Before = static (call, _) => ArgumentOutOfRangeException.ThrowIfNotEqual(call, "KeepAlive");

        await held.DisposeAsync();

        await member.UntilAsync(async () => await member.Store.CountAsync(KeyRange.All) == 0, "the lock has expired");
    });

    [Fact]
    public void An_acquisition_that_throws_after_its_write_leaves_nothing_behind() => SimulatedMember.Run(async member =>
    {
        InterposedMember store = new(member.Store) { After = static call => call == "Transact" ? throw new TimeoutException() : Task.CompletedTask };

        await Assert.ThrowsAsync<TimeoutException>(async () => await store.Locks.AcquireAsync("a", Lasting));

        Assert.Empty(await member.Store.Leases.ListAsync());
    });

    [Theory]
    [MemberData(nameof(Failures))]
    public void A_renewal_that_throws_is_retried(string failure) => SimulatedMember.Run(async member =>
    {
        PassThrough store = new(member.Store);
        LockHandle held = await store.Locks.AcquireAsync("a", Brief);
        ThrowOnce(store, "KeepAlive", failure);

        await member.SettleAsync();
        await member.SettleAsync();

        Assert.True(held.IsHeld);
    });

    [Theory]
    [MemberData(nameof(Failures))]
    public void A_holder_notices_its_deleted_key_although_its_first_watch_has_thrown(string failure) => SimulatedMember.Run(async member =>
    {
        PassThrough store = new(member.Store);
        LockHandle held = await store.Locks.AcquireAsync("a", Lasting);
        ThrowOnce(store, "Watch", failure);
        await member.SettleAsync();

        await member.Store.DeleteAsync(KeyRange.Prefix("a/"));

        await member.UntilAsync(() => !held.IsHeld, "the holder is notified");
    });

    [Theory]
    [MemberData(nameof(Failures))]
    public void A_service_registers_again_although_an_attempt_has_thrown(string failure) => SimulatedMember.Run(async member =>
    {
        PassThrough store = new(member.Store);
        await store.Services.RegisterAsync("service", "address"u8.ToArray(), Brief);
        ThrowOnce(store, "Grant", failure);

        await member.Store.DeleteAsync(KeyRange.Prefix("service/"));

        await member.UntilAsync(async () => await member.Store.CountAsync(KeyRange.All) == 1, "the service is registered");
    });

    [Fact]
    public void A_participant_whose_departure_throws_leaves_the_shared_lease_to_the_others() => SimulatedMember.Run(async member =>
    {
        const int Others = 50;
        PassThrough store = new(member.Store);
        using CancellationTokenSource cancellation = new();
        for (int i = 0; i < Others; i++)
            _ = store.Barriers.SignalAndWaitAsync("b", 100).AsTask();
        Task leaving = store.Barriers.SignalAndWaitAsync("b", 100, cancellation.Token).AsTask();
        await member.SettleAsync();
        IReadOnlyList<long> leases = await member.Store.Leases.ListAsync();
        ThrowOnce(store, "Transact", "timeout");

        cancellation.Cancel();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => leaving);
        Assert.Equal(leases, await member.Store.Leases.ListAsync());
        Assert.Equal(Others, await member.Store.CountAsync(KeyRange.Prefix("b/")));
    });

    private static void ThrowOnce(PassThrough store, string name, string failure) => store.Before = (call, _) =>
    {
        if (call != name)
            return;
        store.Before = static (_, _) => { };
        throw failure switch
        {
            "timeout" => new TimeoutException(),
            "canceled" => new TaskCanceledException(),
            _ => (Exception)new ObjectDisposedException("scope"),
        };
    };
}
