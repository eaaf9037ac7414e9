using System.Text;
using RaftKv.Coordination;

namespace RaftKv.Tests.Coordination;

/// <summary>Elections as <see cref="Elections"/> promises them.</summary>
public sealed class ElectionTests
{
    [Fact]
    public void A_resigning_leader_queues_behind_other_candidates_and_observers_see_each_leader() => SimulatedMember.Run(async member =>
    {
        KeyValueStore store = member.Store;
        Elections elections = store.Elections;
        Assert.Null(await elections.GetLeaderAsync("scheduler"));
        await using IAsyncEnumerator<ElectedLeader> seen = elections.ObserveAsync("scheduler").GetAsyncEnumerator();
        ValueTask<bool> sees = seen.MoveNextAsync();

        await using IAsyncEnumerator<Leadership> one = elections.LeadAsync("scheduler", "one"u8.ToArray()).GetAsyncEnumerator();
        Assert.True(await one.MoveNextAsync());
        Assert.True(await sees);
        Assert.Equal(("one", one.Current.FencingToken), (seen.Current.ValueText, seen.Current.FencingToken));
        await using IAsyncEnumerator<Leadership> two = elections.LeadAsync("scheduler", "two"u8.ToArray()).GetAsyncEnumerator();
        ValueTask<bool> standsBy = two.MoveNextAsync();
        await LockTests.UntilInLineAsync(member, "scheduler", 2);
        await member.SettleAsync();
        Assert.False(standsBy.IsCompleted);

        Leadership former = one.Current;
        ValueTask<bool> again = one.MoveNextAsync();
        Assert.True(await standsBy);
        Assert.True(former.Lost.IsCancellationRequested && two.Current.FencingToken > former.FencingToken);
        Assert.True(await seen.MoveNextAsync());
        Assert.Equal("two", seen.Current.ValueText);
        Assert.Equal("two", (await elections.GetLeaderAsync("scheduler"))!.ValueText);
        await two.DisposeAsync();
        Assert.True(await again);
    });

    [Fact]
    public void A_stopping_leader_is_notified_and_keeps_leadership_until_its_work_ends() => SimulatedMember.Run(async member =>
    {
        Elections elections = member.Store.Elections;
        using CancellationTokenSource stopping = new();
        int turns = 0;

        await foreach (Leadership turn in elections.LeadAsync("scheduler", "me"u8.ToArray(), stopping.Token))
        {
            turns++;
            stopping.Cancel();
            Assert.True(turn.Lost.IsCancellationRequested);
            Assert.Equal("me", (await elections.GetLeaderAsync("scheduler"))!.ValueText);
        }

        Assert.Equal(1, turns);
        Assert.Null(await elections.GetLeaderAsync("scheduler"));
    });

    [Fact]
    public void A_leader_can_proclaim_a_new_value_only_while_it_leads() => SimulatedMember.Run(async member =>
    {
        Elections elections = member.Store.Elections;
        Leadership? former = null;

        await foreach (Leadership turn in elections.LeadAsync("scheduler", "before"u8.ToArray()))
        {
            former = turn;
            await turn.ProclaimAsync(Encoding.UTF8.GetBytes("after"));
            ElectedLeader? leader = await elections.GetLeaderAsync("scheduler");
            Assert.Equal(("after", turn.FencingToken), (leader!.ValueText, leader.FencingToken));
            break;
        }

        RaftKvException late = await Assert.ThrowsAsync<RaftKvException>(() => former!.ProclaimAsync(default).AsTask());
        Assert.Equal((RaftKvError.LeaseNotFound, WriteOutcome.NotApplied), (late.Error, late.Outcome));
    });

    [Fact]
    public void Candidates_and_observers_keep_retrying_while_the_cluster_is_unavailable() => SimulatedMember.Run(async member =>
    {
        ManualTime time = new();
        InterposedClient store = new(member.Store) { Before = Interposed.NoLeader };
        Elections elections = new CoordinationServices(store, time).Elections;
        await using IAsyncEnumerator<Leadership> leads = elections.LeadAsync("scheduler", "me"u8.ToArray()).GetAsyncEnumerator();
        await using IAsyncEnumerator<ElectedLeader> sees = elections.ObserveAsync("scheduler").GetAsyncEnumerator();

        Task<bool> leading = leads.MoveNextAsync().AsTask();
        Task<bool> seeing = sees.MoveNextAsync().AsTask();
        await member.UntilAsync(() => time.Waiting == 2, "both make a pause");
        store.Before = static _ => Task.CompletedTask;
        time.Advance(TimeSpan.FromSeconds(1));

        Assert.True(await leading && await seeing);
        Assert.Equal(leads.Current.FencingToken, sees.Current.FencingToken);
        await Assert.ThrowsAsync<RaftKvException>(
            () => new CoordinationServices(new InterposedClient(member.Store) { Before = Interposed.NoLeader }, time)
            .Elections.GetLeaderAsync("scheduler").AsTask());
    });

    [Fact]
    public void A_leader_whose_lease_expired_campaigns_again() => SimulatedMember.Run(async member =>
    {
        ManualTime time = new();
        await using IAsyncEnumerator<Leadership> leads = new CoordinationServices(member.Store, time).Elections
            .LeadAsync("scheduler", default).GetAsyncEnumerator();
        Assert.True(await leads.MoveNextAsync());
        Leadership former = leads.Current;

        time.Advance(TimeSpan.FromMinutes(1));
        Assert.True(former.Lost.IsCancellationRequested);
        Assert.True(await leads.MoveNextAsync());

        Assert.True(leads.Current.IsHeld && leads.Current.FencingToken > former.FencingToken);
    });

    [Fact]
    public void An_exception_in_the_leaders_work_ends_its_leadership_and_reaches_the_caller() => SimulatedMember.Run(async member =>
    {
        Elections elections = member.Store.Elections;

        await Assert.ThrowsAsync<FormatException>(async () =>
        {
            await foreach (Leadership turn in elections.LeadAsync("scheduler", default))
                throw new FormatException();
        });

        Assert.Null(await elections.GetLeaderAsync("scheduler"));
    });
}
