using RaftKv.Tests.Support;

namespace RaftKv.Tests.Coordination;

/// <summary>Coordination calls that take a cancellation token without the optional argument before it.</summary>
public sealed class TokenOverloadTests
{
    [Fact]
    public void A_token_alone_selects_the_defaults_and_a_default_literal_is_not_a_token() => SimulatedMember.Run(async member =>
    {
        (KeyValueStore store, TimeSpan minute, CancellationToken canceled) = (member.Store, TimeSpan.FromMinutes(1), new(canceled: true));

        Assert.Equal(0, await store.Counters.AddAsync("counter", default));
        Assert.Equal(1, await store.Counters.AddAsync("counter", CancellationToken.None));
        Assert.NotNull(await store.Locks.AcquireOrDefaultAsync("a", default));
        Assert.NotNull(await store.Locks.AcquireOrDefaultAsync("b", CancellationToken.None));
        Assert.NotEqual((await store.Leases.GrantAsync(minute, default)).Id, (await store.Leases.GrantAsync(minute, CancellationToken.None)).Id);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(async () => await store.Counters.AddAsync("counter", canceled));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(async () => await store.Locks.AcquireOrDefaultAsync("c", canceled));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(async () => await store.Leases.GrantAsync(minute, canceled));
    });
}
