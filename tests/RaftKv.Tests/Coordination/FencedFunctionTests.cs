using RaftKv.Coordination;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Coordination;

/// <summary>Source: docs/using/coordination.md, "Read, modify and write under a lock".</summary>
public sealed class FencedFunctionTests
{
    [Theory]
    [InlineData(false, "3")]
    [InlineData(true, "1")]
    public void A_function_runs_again_after_a_conflict(bool deletes, string expected) => SimulatedMember.Run(async member =>
    {
        await member.PutAsync("seats/1", "seats/2");
        await using LockHandle held = await member.Store.Locks.AcquireAsync("lock");
        int runs = 0;

        int committedRun = await held.TransactAsync(async transaction =>
        {
            transaction.Put("count", $"{await transaction.CountAsync(KeyRange.Prefix("seats/"))}");
            if (++runs == 1)
                await (deletes ? member.Store.DeleteAsync("seats/1").AsTask() : member.PutAsync("seats/3"));
            return runs;
        });

        Assert.Equal((2, expected), (committedRun, (await member.Store.GetAsync("count"))?.ValueText));
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_function_fails_and_writes_nothing_if_the_lock_is_lost_while_it_runs(bool writes) => SimulatedMember.Run(async member =>
    {
        await using LockHandle held = await member.Store.Locks.AcquireAsync("lock");

        RaftKvException failure = await Assert.ThrowsAsync<RaftKvException>(async () => await held.TransactAsync(async transaction =>
        {
            if (await transaction.GetAsync("key") is null && writes)
                transaction.Put("key", "too late");
            await member.Store.DeleteAsync(KeyRange.Prefix("lock/"));
        }));

        Assert.Equal((RaftKvError.LeaseNotFound, WriteOutcome.NotApplied, false), (failure.Error, failure.Outcome, held.IsHeld));
        Assert.Null(await member.Store.GetAsync("key"));
    });
}
