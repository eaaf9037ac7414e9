using Microsoft.Extensions.DependencyInjection;
using RaftKv.Hosting;
using RaftKv.Housekeeping;

namespace RaftKv.Released.Behavior;

internal static class FailureScenarios
{
    public static async Task BadArgumentsAsync(Observer see)
    {
        await using TestStore test = await TestStore.OpenAsync(see, options => options.RequestBytesMax = 1 << 16);
        IKeyValueStore store = test.Store;
        TimeSpan negative = TimeSpan.FromSeconds(-1);
        await see.CallAsync("null key", () => store.GetAsync((string)null!));
        await see.CallAsync("empty key", () => store.PutAsync("", "1"));
        await see.CallAsync("long key", () => store.PutAsync(new string('k', 40_000), "1"));
        await see.CallAsync("null value", () => store.PutAsync("a", (string)null!));
        await see.CallAsync("large value", () => store.PutAsync("a", new string('v', 1 << 17)));
        await see.CallAsync("null range", () => store.RangeAsync(null!));
        await see.CallAsync("negative limit", () => store.RangeAsync(KeyRange.All, new RangeOptions { Limit = -1 }));
        await see.CallAsync("negative revision", () => store.GetAsync("a", new ReadOptions { Revision = -1 }));
        await see.CallAsync("negative time to live", () => store.PutAsync("a", "1", new PutOptions { TimeToLive = negative }));
        await see.CallAsync("lease and time to live", () => store.PutAsync("a", "1", new PutOptions { Lease = 1, TimeToLive = Wait.Limit }));
        await see.CallAsync("value that is also kept", () => store.PutAsync("a", "1", new PutOptions { KeepsValue = true }));
        await see.CallAsync("null transaction", () => store.TransactAsync((Transaction)null!));
        await see.CallAsync("too many operations", () => store.TransactAsync(Transaction.Always([.. Enumerable.Repeat(Operation.Get("a"), 129)])));
        await see.CallAsync("update of a null key", () => store.UpdateAsync(null!, Json.Default.Int32, number => number));
        await see.CallAsync("update of an empty key", () => store.UpdateAsync("", Json.Default.Int32, number => number));
        await see.CallAsync("update without a type", () => store.UpdateAsync<int>("a", null!, number => number));
        await see.CallAsync("update without a function", () => store.UpdateAsync("a", Json.Default.Int32, null!));
        await see.CallAsync("endless lease", () => store.Leases.GrantAsync(TimeSpan.MaxValue));
        await see.CallAsync("empty lock name", () => store.Locks.AcquireAsync(""));
        await see.CallAsync("lock without a time to live", () => store.Locks.AcquireAsync("l", new LockOptions { TimeToLive = TimeSpan.Zero }));
        await see.CallAsync("negative wait", () => store.Locks.AcquireAsync("l", new LockOptions { WaitTimeout = negative }));
        await see.CallAsync("semaphore without slots", () => store.Semaphores.AcquireAsync("s", 0));
        await see.CallAsync("barrier without participants", () => store.Barriers.SignalAndWaitAsync("b", 0));
        await see.CallAsync("empty counter name", () => store.Counters.AddAsync(""));
        await see.CallAsync("empty election name", () => store.Elections.GetLeaderAsync(""));
        await see.CallAsync("empty service name", () => store.Services.ListAsync(""));
        await see.CallAsync("empty queue name", () => store.Queues.TakeAsync(""));
        await see.CallAsync("null queue name", () => store.Queues.EnqueueAsync(null!, new byte[1]));
        await see.CallAsync("large item", () => store.Queues.EnqueueAsync("q", new byte[1 << 17]));
        await see.CallAsync("negative delay", () => store.Queues.EnqueueAsync("q", new byte[1], negative));
        await see.CallAsync("no attempts", () => store.Queues.TakeAsync("q", new TakeOptions { AttemptsMax = 0 }));
        await see.CallAsync("null dead letter ID", () => store.Queues.RequeueDeadLetterAsync("q", null!));

        RaftKvBuilder builder = new(new ServiceCollection());
        await see.Call("bad cron expression", () => builder.AddJob<JobScenarios.Job>("j", "61 * * * *", "UTC"));
        await see.Call("unknown time zone", () => builder.AddJob<JobScenarios.Job>("j", "0 * * * *", "Nowhere/Land"));
        await see.Call("negative interval", () => builder.AddJob<JobScenarios.Job>("j", negative));
        await see.Call("handler without concurrency", () => builder.AddQueueHandler<string, TestApplication.Handler>(
            "q", Json.Default.String, new QueueHandlerOptions { ConcurrencyMax = 0 }));
    }

    public static async Task RefusalsAsync(Observer see)
    {
        IKeyValueStore store;
        await using (TestStore test = await TestStore.OpenAsync(see))
        {
            store = test.Store;
            await store.PutAsync("a", "1");
            await see.CallAsync("put with a canceled token", () => store.PutAsync("a", "2", null, new CancellationToken(true)));
            await test.Member.Alarms.RaiseAsync(AlarmKind.NoSpace);
            await CallEverythingAsync("full");

            // A consumer may have written keys of its own, so the revisions vary from here on.
            await see.CallAsync("full, delete", async () => (await store.DeleteAsync("a")).Deleted);
            await test.Member.Alarms.EndAsync(AlarmKind.NoSpace);
            await see.CallAsync("put after the alarm", async () => (await store.PutAsync("a", "3")).Previous);
        }

        await CallEverythingAsync("disposed");

        async Task CallEverythingAsync(string state)
        {
            await see.CallAsync($"{state}, get", () => store.GetAsync("a"));
            await see.CallAsync($"{state}, put", () => store.PutAsync("a", "2"));
            await see.CallAsync($"{state}, update", () => store.UpdateAsync("a", Json.Default.Int32, number => number + 1));
            await see.CallAsync($"{state}, add", () => store.Counters.AddAsync("a"));
            await see.CallAsync($"{state}, grant", () => store.Leases.GrantAsync(Wait.Limit, id: 1));
            await see.CallAsync($"{state}, lock", () => store.Locks.TryAcquireAsync("l"));
            await see.CallAsync($"{state}, enqueue", () => store.Queues.EnqueueAsync("q", new byte[1]));
            await see.CallAsync($"{state}, take", () => store.Queues.TakeAsync("q", QueueScenarios.AtOnce));
        }
    }
}
