namespace RaftKv.Released.Behavior;

internal static class CoordinationScenarios
{
    private static readonly LockOptions Patient = new() { TimeToLive = Wait.Limit };
    private static readonly LockOptions Impatient = new() { TimeToLive = Wait.Limit, WaitTimeout = TimeSpan.Zero };

    public static async Task LocksAsync(Observer see)
    {
        await using TestStore test = await TestStore.OpenAsync(see);
        (IKeyValueStore store, Locks locks) = (test.Store, test.Store.Locks);
        LockHandle first = await locks.AcquireAsync("lock", Patient);
        see.Note("acquire", first);
        await see.CallAsync("try while held", () => locks.TryAcquireAsync("lock", Patient));
        await see.CallAsync("acquire or default while held", () => locks.AcquireOrDefaultAsync("lock", Impatient));
        await see.CallAsync("acquire while held", () => locks.AcquireAsync("lock", Impatient));
        await see.CallAsync("acquire with a canceled token", () => locks.AcquireAsync("lock", Patient, new CancellationToken(true)));
        await see.CallAsync("write while held", async () => (await first.TransactAsync(Transaction.Always(Operation.Put("a", "1")))).Succeeded);

        ValueTask<LockHandle> waiter = locks.AcquireAsync("lock", Patient);
        await see.CallAsync("release", first.ReleaseAsync);
        LockHandle second = await waiter;
        await see.CallAsync("release again", first.ReleaseAsync);
        see.Note("after the release", $"held {first.IsHeld}, lost {first.Lost.IsCancellationRequested}");
        see.Note("the fencing token grows", second.FencingToken > first.FencingToken);
        await see.CallAsync("write after the release", () => first.TransactAsync(Transaction.Always(Operation.Put("a", "2"))));
        await see.CallAsync("guard after the release", async () => (await store.TransactAsync(Transaction.When(first.Guard))).Succeeded);

        await store.Leases.RevokeAsync((await store.RangeAsync(KeyRange.Prefix("lock/"))).Items.Single().Lease);
        await see.CallAsync("write after the loss", () => second.TransactAsync(Transaction.Always(Operation.Put("a", "3"))));
        await see.CallAsync("release after the loss", second.ReleaseAsync);

        LockOptions shared = new() { TimeToLive = Wait.Limit, Shared = true };
        await using LockHandle reader = await locks.AcquireAsync("shared", shared);
        await see.CallAsync("second reader", () => locks.TryAcquireAsync("shared", shared));
        await see.CallAsync("writer beside readers", () => locks.TryAcquireAsync("shared", Patient));
    }

    public static async Task SemaphoresAndBarriersAsync(Observer see)
    {
        await using TestStore test = await TestStore.OpenAsync(see);
        (Semaphores semaphores, Barriers barriers) = (test.Store.Semaphores, test.Store.Barriers);
        SemaphoreHandle first = await semaphores.AcquireAsync("slots", 2, Patient);
        await see.CallAsync("second of two slots", () => semaphores.AcquireOrDefaultAsync("slots", 2, Impatient));
        await see.CallAsync("third of two slots or default", () => semaphores.AcquireOrDefaultAsync("slots", 2, Impatient));
        await see.CallAsync("third of two slots", () => semaphores.AcquireAsync("slots", 2, Impatient));
        ValueTask<SemaphoreHandle> waiter = semaphores.AcquireAsync("slots", 2, Patient);
        await first.DisposeAsync();
        see.Note("waiter after a release", await waiter);

        await see.CallAsync("barrier for one", () => barriers.SignalAndWaitAsync("alone", 1, Patient));
        await see.CallAsync("barrier that nobody else reaches", () => barriers.SignalAndWaitAsync("lonely", 2, Impatient));
        for (int round = 1; round <= 2; round++)
        {
            await see.CallAsync($"barrier for three, round {round}", async () =>
                await Task.WhenAll(Enumerable.Range(0, 3).Select(_ => barriers.SignalAndWaitAsync("trio", 3, Patient).AsTask())));
        }
    }

    public static async Task ElectionsAndRegistryAsync(Observer see)
    {
        await using TestStore test = await TestStore.OpenAsync(see);
        (Elections elections, Services services) = (test.Store.Elections, test.Store.Services);
        await see.CallAsync("no leader", () => elections.GetLeaderAsync("e"));
        IAsyncEnumerator<Leadership> ada = elections.LeadAsync("e", "ada"u8.ToArray(), Patient).GetAsyncEnumerator();
        await ada.MoveNextAsync();
        Leadership first = ada.Current;
        IAsyncEnumerator<Leadership> bob = elections.LeadAsync("e", "bob"u8.ToArray(), Patient).GetAsyncEnumerator();
        ValueTask<bool> bobLeads = bob.MoveNextAsync();
        await see.CallAsync("leader", () => elections.GetLeaderAsync("e"));
        await first.ProclaimAsync("ada again"u8.ToArray());
        await see.CallAsync("observed after a proclamation", () => elections.ObserveAsync("e").FirstAsync());
        await ada.DisposeAsync();
        see.Note("the next candidate leads", await bobLeads);
        await see.CallAsync("next leader", () => elections.GetLeaderAsync("e"));
        see.Note("the fencing token grows", bob.Current.FencingToken > first.FencingToken);
        await see.CallAsync("proclaim after resigning", () => first.ProclaimAsync("late"u8.ToArray()));
        await bob.DisposeAsync();
        await see.CallAsync("all have resigned", () => elections.GetLeaderAsync("e"));

        ServiceRegistration one = await services.RegisterAsync("s", "one"u8.ToArray(), Patient);
        await using ServiceRegistration another = await services.RegisterAsync("s", "another"u8.ToArray(), Patient);
        await see.CallAsync("instances", () => services.ListAsync("s"));
        await one.DisposeAsync();
        await see.CallAsync("observed after one has left", () => services.ObserveAsync("s").FirstAsync());
        await see.CallAsync("unknown service", () => services.ListAsync("none"));
    }
}
