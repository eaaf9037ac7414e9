using RaftKv.Coordination;

namespace RaftKv.Tests.Coordination;

/// <summary>Semaphores as <see cref="Semaphores"/> promises them.</summary>
public sealed class SemaphoreTests
{
    [Fact]
    public async Task Concurrent_holders_never_exceed_the_semaphore_limit()
    {
        await using OneMember member = await OneMember.OpenAsync();
        Semaphores[] processes = [member.Store.Semaphores, new Interposed(member.Store).Semaphores];
        int inside = 0;
        TaskCompletionSource full = new(TaskCreationOptions.RunContinuationsAsynchronously);

        await Task.WhenAll(Enumerable.Range(0, 40).Select(async i =>
        {
            await using SemaphoreHandle held = await processes[i % 2].AcquireAsync("downloads", 3, LockTests.TenMinutes);
            int now = Interlocked.Increment(ref inside);
            Assert.InRange(now, 1, 3);
            // The first holders stay until the semaphore is full, which proves that they hold it together.
            if (now == 3)
                full.TrySetResult();
            await full.Task.WaitAsync(Until.WaitLimit);
            await member.Store.PutAsync("k", $"{i}");
            Interlocked.Decrement(ref inside);
        }));
    }

    [Fact]
    public void A_release_admits_the_next_waiter_and_skips_a_cancelled_one() => SimulatedMember.Run(async member =>
    {
        KeyValueStore store = member.Store;
        SemaphoreHandle first = await store.Semaphores.AcquireAsync("s", 2);
        SemaphoreHandle second = await store.Semaphores.AcquireAsync("s", 2);
        using CancellationTokenSource givesUp = new();
        Task<SemaphoreHandle> third = store.Semaphores.AcquireAsync("s", 2, cancellationToken: givesUp.Token).AsTask();
        await LockTests.UntilInLineAsync(member, "s", 3);
        Task<SemaphoreHandle> fourth = store.Semaphores.AcquireAsync("s", 2).AsTask();
        await LockTests.UntilInLineAsync(member, "s", 4);

        givesUp.Cancel();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => third);
        await member.SettleAsync();
        Assert.False(fourth.IsCompleted);
        await second.DisposeAsync();

        Assert.True((await fourth).FencingToken > second.FencingToken && first.IsHeld);
    });

    // The third looks for the first time only when a place is free already. The fourth saw it waiting, and waits for a word of it.
    [Fact]
    public void A_caller_that_acquires_on_its_first_check_notifies_the_waiter_behind_it() => SimulatedMember.Run(async member =>
    {
        KeyValueStore store = member.Store;
        SemaphoreHandle[] held = [await store.Semaphores.AcquireAsync("s", 2), await store.Semaphores.AcquireAsync("s", 2)];
        TaskCompletionSource looks = new();
        InterposedClient slow = new(store) { Before = call => call == "RangeHere" ? looks.Task : Task.CompletedTask };
        Task<SemaphoreHandle> third = slow.Semaphores.AcquireAsync("s", 2).AsTask();
        await LockTests.UntilInLineAsync(member, "s", 3);
        InterposedClient other = new(store);
        Task<SemaphoreHandle> fourth = other.Semaphores.AcquireAsync("s", 2).AsTask();
        await member.UntilAsync(() => other.Calls.Contains("Watch"), "the fourth waits for the third");

        await held[0].DisposeAsync();
        looks.SetResult();
        Assert.True((await third).IsHeld);
        await held[1].DisposeAsync();

        Assert.True((await fourth).IsHeld);
    });

    [Fact]
    public void Releasing_a_semaphore_admits_one_waiter_without_waking_all_the_others() => SimulatedMember.Run(async member =>
    {
        InterposedClient store = new(member.Store);
        Semaphores semaphores = new CoordinationServices(store, new ManualTime()).Semaphores;
        Task<SemaphoreHandle> AcquireAsync() => semaphores.AcquireAsync("s", 2, LockTests.TenMinutes).AsTask();
        SemaphoreHandle[] held = [await AcquireAsync(), await AcquireAsync()];
        Task<SemaphoreHandle>[] locations = [.. Enumerable.Range(0, 30).Select(_ => AcquireAsync())];
        await member.UntilAsync(() => store.Calls.Count(call => call == "Watch") == locations.Length, "all wait");

        store.Calls.Clear();
        await held[0].DisposeAsync();
        await Task.WhenAny(locations);
        await member.UntilAsync(() => store.Calls.Contains("Watch"), "the next one looks at all who hold it");
        await member.SettleAsync();
        Assert.Equal(["RangeHere", "RangeHere", "Transact", "Transact", "Watch"], store.Calls.Order(StringComparer.Ordinal));
    });

    [Fact]
    public void A_turn_at_a_large_semaphore_admits_the_oldest_waiter_and_reads_no_holders() => SimulatedMember.Run(async member =>
    {
        const int Slots = 100;
        const int Turns = 5;
        InterposedClient store = new(member.Store) { OmitsLeases = true };
        List<Task<SemaphoreHandle>> calls = [.. Enumerable.Range(0, Slots + 3).Select(_ => AcquireAsync())];
        await LockTests.UntilInLineAsync(member, "s", calls.Count);
        await member.SettleAsync();
        long keysBefore = store.KeysReturned;

        for (int turn = 0; turn < Turns; turn++)
        {
            await (await calls[turn * 20]).DisposeAsync();
            calls.Add(AcquireAsync());
            await member.SettleAsync();
            Assert.Equal(calls.Select((_, index) => index <= Slots + turn), calls.Select(static call => call.IsCompletedSuccessfully));
        }

        Assert.InRange((store.KeysReturned - keysBefore) / Turns, 1, 25);

        Task<SemaphoreHandle> AcquireAsync() => store.Semaphores.AcquireAsync("s", Slots, LockTests.TenMinutes).AsTask();
    });

    // Callers of three processes arrive, release and give up, and the application writes and deletes keys under the name.
    [Theory, Long, Slow]
    [InlineData(1, false), InlineData(2, false), InlineData(3, true), InlineData(4, true), InlineData(5, true)]
    public void The_oldest_callers_always_fill_a_large_semaphore_exactly(int seed, bool hasOtherKeys) => SimulatedMember.Run(async member =>
    {
        const int Slots = 32;
        Random random = new(seed);
        InterposedClient[] processes = [new(member.Store), new(member.Store), new(member.Store)];
        WaitOptions options = new() { TimeToLive = TimeSpan.FromHours(1), WaitTimeout = Timeout.InfiniteTimeSpan };
        List<(Task<SemaphoreHandle> Call, CancellationTokenSource GivesUp)> callers = [];
        for (int step = 0; step < 150; step++)
        {
            if (hasOtherKeys && random.Next(10) == 0)
                await member.Store.PutAsync(random.Next(2) == 0 ? "s/record" : "s/nested/1", "data");
            else if (hasOtherKeys && random.Next(5) == 0)
                await Task.WhenAll(member.Store.DeleteAsync("s/record").AsTask(), member.Store.DeleteAsync("s/nested/1").AsTask());
            bool arrives = callers.Count < Slots || (callers.Count < Slots + 10 && random.Next(3) > 0);
            Task[] departures = [.. Enumerable.Range(0, arrives ? 0 : random.Next(1, 4)).Select(_ => LeaveAsync(random.Next(callers.Count)))];
            await Task.WhenAll(departures);
            if (arrives)
            {
                CancellationTokenSource givesUp = new();
                callers.Add((processes[random.Next(3)].Semaphores.AcquireAsync("s", Slots, options, givesUp.Token).AsTask(), givesUp));
            }
            await member.SettleAsync();

            Assert.Equal(callers.Select(static (_, index) => index < Slots), callers.Select(static caller => caller.Call.IsCompletedSuccessfully));
        }

        async Task LeaveAsync(int index)
        {
            (Task<SemaphoreHandle> call, CancellationTokenSource givesUp) = callers[index];
            callers.RemoveAt(index);
            using (givesUp)
            {
                givesUp.Cancel();
                if (call.IsCompletedSuccessfully)
                    await (await call).DisposeAsync();
                else
                    await Assert.ThrowsAnyAsync<OperationCanceledException>(() => call);
            }
        }
    });

    [Fact]
    public void A_try_on_a_full_semaphore_only_reads() => SimulatedMember.Run(async member =>
    {
        await using SemaphoreHandle held = await member.Store.Semaphores.AcquireAsync("s", 1);
        InterposedClient client = new(member.Store);

        Assert.Null(await client.Semaphores.AcquireOrDefaultAsync("s", 1, new WaitOptions { WaitTimeout = TimeSpan.Zero }));

        Assert.Equal(["RangeHere", "Range"], client.Calls);
    });

    [Fact]
    public void A_try_on_a_semaphore_with_a_free_slot_reads_no_holder() => SimulatedMember.Run(async member =>
    {
        InterposedClient client = new(member.Store);

        for (int holder = 0; holder < 5; holder++)
            Assert.NotNull(await client.Semaphores.AcquireOrDefaultAsync("s", 5, new WaitOptions { WaitTimeout = TimeSpan.Zero }));

        Assert.Equal(0, client.KeysReturned);
    });

    [Theory]
    [InlineData(1)]
    [InlineData(4)]
    public void Waiters_keep_their_order_behind_a_decorator_that_reorders_calls(int slots) => SimulatedMember.Run(async member =>
    {
        AsyncLocal<int> request = new();
        InterposedMember store = new(member.Store) { Before = _ => member.DelayAsync((10 - request.Value) * 10_000) };
        List<long> tokens = [];
        Task<SemaphoreHandle>[] calls = [.. Enumerable.Range(0, 10).Select(async caller =>
        {
            request.Value = caller;
            return await store.Semaphores.AcquireAsync("s", slots);
        })];
        await LockTests.UntilInLineAsync(member, "s", calls.Length);

        foreach (Task<SemaphoreHandle> call in calls)
        {
            await using SemaphoreHandle held = await call;
            tokens.Add(held.FencingToken);
        }

        Assert.Equal(tokens.Order().Skip(slots), tokens.Skip(slots));
    });

    [Fact, Long]
    public void Refused_tries_do_not_keep_other_tries_from_free_slots() => SimulatedMember.Run(async member =>
    {
        InterposedClient client = new(member.Store) { Before = _ => member.DelayAsync(4000), After = _ => member.DelayAsync(4000) };
        int admitted = 0, inside = 0;
        List<Task> tries = [];
        for (int i = 0; i < 4000; i++)
        {
            tries.Add(TryAsync());
            await member.DelayAsync(2000);
        }
        await Task.WhenAll(tries);

        Assert.InRange(admitted, 200, tries.Count);

        async Task TryAsync()
        {
            await using SemaphoreHandle? slot =
                await client.Semaphores.AcquireOrDefaultAsync("s", 3, new WaitOptions { WaitTimeout = TimeSpan.Zero });
            if (slot is null)
                return;
            admitted++;
            Assert.InRange(++inside, 1, 3);
            await member.DelayAsync(50_000);
            inside--;
        }
    });

    [Fact]
    public void A_limit_of_zero_is_rejected_and_a_timed_out_waiter_leaves_no_key() => SimulatedMember.Run(async member =>
    {
        Semaphores semaphores = member.Store.Semaphores;
        await using SemaphoreHandle held = await semaphores.AcquireAsync("s", 1);

        InvalidRequestException refused = await Assert.ThrowsAsync<InvalidRequestException>(() => semaphores.AcquireAsync("s", 0).AsTask());
        Assert.Equal(RequestError.LimitOutOfRange, refused.Error);
        RaftKvException late = await Assert.ThrowsAsync<RaftKvException>(
            () => semaphores.AcquireAsync("s", 1, new WaitOptions { WaitTimeout = TimeSpan.FromSeconds(1) }).AsTask());
        Assert.Equal((RaftKvError.Timeout, WriteOutcome.NotApplied), (late.Error, late.Outcome));
        Assert.Equal(1, await member.Store.CountAsync(KeyRange.Prefix("s/")));
    });
}
