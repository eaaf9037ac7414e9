using RaftKv.Coordination;
using RaftKv.Tests.Support;

namespace RaftKv.Tests;

/// <summary>What a call allocates on three members together. They run on one thread in virtual time, so every run forms the same batches.</summary>
/// <remarks>The figures include the simulated disks and network. Each budget leaves about a tenth of room.</remarks>
// Runs alone, because other tests listen to all meters and drain the shared pools.
[Long, Collection(nameof(Limits.HeapTests))]
public sealed class ClusterAllocationTests
{
    private const int Callers = 63;
    private const int Rounds = 8;

    // Single passes differ by up to a fifth, depending on the schedule.
    private const int Passes = 6;

    private static readonly string Value = new('v', 256);
    private static readonly PutOptions Expiring = new() { TimeToLive = TimeSpan.FromHours(1) };

    [Fact]
    public void A_put_with_a_time_to_live_stays_within_its_allocation_budget() =>
        AssertBytesEach(16_500, static async (store, name) => await store.PutAsync(name, Value, Expiring));

    [Fact]
    public void An_addition_to_a_counter_stays_within_its_allocation_budget() =>
        AssertBytesEach(9_800, static async (store, name) => await store.Counters.AddAsync(name));

    [Fact]
    public void An_uncontended_lock_stays_within_its_allocation_budget() => AssertBytesEach(24_000, LockAndReleaseAsync);

    [Fact, Slow]
    public void The_handover_of_a_lock_stays_within_its_allocation_budget() =>
        AssertBytesEach(70_000, static (store, _) => LockAndReleaseAsync(store, "one"));

    private static async Task LockAndReleaseAsync(KeyValueStore store, string name) => await (await store.Locks.AcquireAsync(name)).DisposeAsync();

    private static void AssertBytesEach(long bytesMax, Func<KeyValueStore, string, Task> call) => SimulatedMember.Run(3, null, async member =>
    {
        // The first pass fills the pools, and grants the leases.
        await Task.WhenAll(Enumerable.Range(0, Callers).Select(RunCallerAsync));
        long before = GC.GetAllocatedBytesForCurrentThread();
        for (int pass = 0; pass < Passes; pass++)
            await Task.WhenAll(Enumerable.Range(0, Callers).Select(RunCallerAsync));
        Assert.InRange((GC.GetAllocatedBytesForCurrentThread() - before) / (Passes * Callers * Rounds), 0, bytesMax);

        async Task RunCallerAsync(int caller)
        {
            string name = $"name-{caller}";
            for (int i = 0; i < Rounds; i++)
                await call(member.Stores[caller % member.Stores.Count], name);
        }
    });
}
