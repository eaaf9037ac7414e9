using System.Diagnostics;
using System.Text.Json.Serialization;
using RaftKv.Coordination;
using RaftKv.Objects;
using RaftKv.Tests.Coordination;
using RaftKv.Tests.Objects;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Boundary;

/// <summary>In a simulation every continuation runs inline, so a caller sees the stack of the code that has failed it.</summary>
public sealed partial class ManyWaitersTests
{
    private const int FramesMax = 1000;

    private static readonly AsyncLocal<int> Request = new();

    public static TheoryData<string> Kinds =>
    [
        "counter", "update", "transaction", "lock", "shared lock", "semaphore", "election", "barrier", "queue", "put", "expiring put", "read",
        "keep-alive", "watch", "object",
    ];

    [Fact]
    public void Counter_additions_that_take_turns_fail_without_a_deep_stack() => FailWaiters("counter", count: 500, isDecorated: true);

    [Long, Slow]
    [Theory]
    [MemberData(nameof(Kinds))]
    public void Ten_thousand_waiters_fail_without_a_deep_stack(string kind) => FailWaiters(kind, count: 10_000, isDecorated: false);

    // Behind a decorator, these callers share nothing and wait for each other.
    [Long]
    [Theory]
    [InlineData("counter")]
    [InlineData("update")]
    public void Ten_thousand_waiters_behind_a_decorator_fail_without_a_deep_stack(string kind) => FailWaiters(kind, count: 10_000, isDecorated: true);

    [Fact]
    public void Waiters_that_release_each_other_inline_need_no_deep_stack() => SimulatedMember.Run(async member =>
    {
        LocalKeyLockTable table = new(member.Store, member.Store.TimeProvider);
        IDisposable first = table.TryLockKeys(["k"])!;
        Task[] waiters = [.. Enumerable.Range(0, 10_000).Select(async _ => (await table.LockKeysAsync(["k"], default).InPlace()).Dispose())];
        Task<int> frames = CountFramesAfterAsync(waiters[^1]);

        first.Dispose();

        Assert.InRange(await frames, 1, FramesMax);

        static async Task<int> CountFramesAfterAsync(Task task)
        {
            await task.InPlace();
            return new StackTrace().FrameCount;
        }
    });

    private static void FailWaiters(string kind, int count, bool isDecorated) => SimulatedMember.Run(async member =>
    {
        IKeyValueStore store = isDecorated ? new PassThrough(member.Store) : member.Store;
        Func<int, Task> wait = await PrepareAsync(kind, store, member.Store);
        int failures = 0;
        int frames = 0;
        Task[] waiters = [.. Enumerable.Range(0, count).Select(WaitAsync)];
        // These callers begin to wait for each other after their first conflict.
        if (kind is "transaction" || isDecorated)
            await Task.WhenAny(waiters[1..]);
        else if (kind is "lock" or "shared lock" or "semaphore" or "election" or "barrier" or "queue")
            await member.SettleAsync();

        member.Cluster.Nodes[0].Crash();
        await member.Store.DisposeAsync();
        await Task.WhenAll(waiters);

        Assert.InRange(failures, count - 10, count);
        Assert.InRange(frames, 1, FramesMax);

        async Task WaitAsync(int caller)
        {
            Request.Value = caller;
            try
            {
                await wait(caller);
            }
            catch (Exception failure) when (failure is RaftKvException or ObjectDisposedException)
            {
                if (failures++ % 100 == 0)
                    frames = Math.Max(frames, Math.Max(new StackTrace().FrameCount, new StackTrace(failure).FrameCount));
            }
        }
    });

    private static async Task<Func<int, Task>> PrepareAsync(string kind, IKeyValueStore store, KeyValueStore member)
    {
        LockOptions patient = new() { WaitTimeout = Timeout.InfiniteTimeSpan, Shared = kind == "shared lock" };
        PutOptions expiring = new() { TimeToLive = TimeSpan.FromHours(1) };
        // The holder is as if in another process. Local waiters would learn of the crash from a timer, which a crashed process no longer has.
        long lease = (await new PassThrough(member).Locks.AcquireAsync("held")).WaitEntry.Lease.Id;
        await new PassThrough(member).Semaphores.AcquireAsync("slots", 1);
        ReplicatedObject<Bank>? bank = kind == "object" ? member.OpenObject<Bank, BankJson>("bank") : null;
        return kind switch
        {
            "counter" => async _ => await store.Counters.AddAsync("k"),
            "update" => async _ => await store.UpdateAsync("k", NumberJson.Default.Int32, static number => number + 1),
            "transaction" => async _ => await store.TransactAsync(static async keys => keys.Put("k", $"{(await keys.GetAsync("k"))?.Length}")),
            "lock" or "shared lock" => async _ => await store.Locks.AcquireAsync("held", patient),
            "semaphore" => async _ => await store.Semaphores.AcquireAsync("slots", 1, patient),
            "election" => async _ => await store.Elections.LeadAsync("held", default).FirstAsync(),
            "barrier" => async _ => await store.Barriers.SignalAndWaitAsync("barrier", int.MaxValue, patient),
            "queue" => async _ => await store.Queues.TakeAsync("queue", patient),
            "put" => async caller => await store.PutAsync($"k{caller}", ""),
            "expiring put" => async caller => await store.PutAsync($"k{caller}", "", expiring),
            "read" => async _ => await store.GetAsync("k"),
            "keep-alive" => async _ => await store.Leases.KeepAliveAsync(lease),
            "watch" => async _ => await store.WatchAsync(KeyRange.Single("k")).FirstAsync(),
            _ => async _ => await bank!.ExecuteAsync(new Note("")),
        };
    }

    [JsonSerializable(typeof(int))]
    private sealed partial class NumberJson : JsonSerializerContext;
}
