using RaftKv.Coordination;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Coordination;

/// <summary>The cost of one participant does not depend on the number of participants, even if they all arrive at once.</summary>
public sealed class CostTests
{
    private static readonly LockOptions Shared = new() { Shared = true, TimeToLive = LockTests.TenMinutes.TimeToLive };

    // The keys that a participant reads, and its transactions and lease requests. Listing the queue would cost at least 100 keys on average.
    private static readonly Dictionary<string, (int Keys, int Requests)> Bounds = new()
    {
        ["lock"] = (3, 3),
        ["shared lock"] = (2, 5),
        ["shared lock behind a writer"] = (3, 5),
        ["semaphore"] = (7, 4),
        ["election"] = (4, 3),
        ["barrier"] = (3, 5),
        ["reused barrier"] = (7, 10),
        ["barrier for two groups"] = (3, 5),
        // Participants that wait for admission arrive after the first pairs have passed, so they also read the barrier's marker.
        ["barrier for pairs"] = (4, 5),
        ["queue"] = (1, 6),
        ["service"] = (1, 4),
        ["counter"] = (0, 1),
        ["transaction"] = (1, 1),
    };

    public static MatrixTheoryData<string, bool> Cases => new(Bounds.Keys, [false, true]);

    [Long]
    [Theory, MemberData(nameof(Cases))]
    public void Reads_and_writes_per_participant_stay_constant_with_ten_times_the_participants(string primitive, bool hasManyProcesses)
    {
        foreach (int count in (int[])[20, 200])
        {
            (double keys, double requests) = Measure(primitive, count, hasManyProcesses);

            Assert.True(
                Math.Round(keys) <= Bounds[primitive].Keys && Math.Round(requests) <= Bounds[primitive].Requests,
                $"Each of {count} participants read {keys} keys and sent {requests} requests. The bounds are {Bounds[primitive]}.");
        }
    }

    [Fact, Long, Slow]
    public void A_queue_item_costs_the_same_with_1000_processes()
    {
        (double keys, double requests) = Measure("queue", 1000, hasManyProcesses: true);

        Assert.True(keys <= Bounds["queue"].Keys && Math.Round(requests) <= Bounds["queue"].Requests, $"{keys} keys and {requests} requests");
    }

    private static (double Keys, double Requests) Measure(string primitive, int count, bool hasManyProcesses)
    {
        StoreWorld world = new(seed: 1, members: 1);
        KeyValueStore member = world.Store(world.Cluster.Nodes[0]);
        InterposedMember store = new(member);
        CoordinationServices process = new(store, member.TimeProvider);
        TaskCompletionSource allArrived = new();
        List<Task> participants = [];
        if (primitive == "shared lock behind a writer")
        {
            participants.Add(ParticipateAsync(CoordinationServices.GetOrCreateFor(member), "lock", count, allArrived.Task));
            world.Cluster.Run(1_000_000);
        }
        for (int i = 0; i < count; i++)
        {
            process = hasManyProcesses ? new CoordinationServices(store, member.TimeProvider) : process;
            participants.Add(ParticipateAsync(process, primitive, count, allArrived.Task));
            // Optimistic writers of one key retry after each conflict, so only their uncontended cost is constant.
            if (primitive is "counter" or "transaction")
                world.Cluster.RunUntil(() => participants[^1].IsCompleted);
        }
        world.Cluster.Run(2_000_000);
        allArrived.SetResult();
        Task all = Task.WhenAll(participants);
        world.Cluster.RunUntil(() => all.IsCompleted);
        all.GetAwaiter().GetResult();
        return ((double)store.KeysReturned / count, (double)store.Calls.Count(static call => call is "Transact" or "Grant" or "Revoke") / count);
    }

    private static async Task ParticipateAsync(CoordinationServices process, string primitive, int count, Task allArrived)
    {
        switch (primitive)
        {
            case "election":
                await foreach (Leadership _ in process.Elections.LeadAsync("name", default, LockTests.TenMinutes))
                {
                    await allArrived.InPlace();
                    Assert.NotNull(await process.Elections.GetLeaderAsync("name"));
                    break;
                }
                break;
            case "barrier":
                await process.Barriers.SignalAndWaitAsync("name", count, LockTests.TenMinutes);
                break;
            case "reused barrier":
                await process.Barriers.SignalAndWaitAsync("name", count, LockTests.TenMinutes);
                await process.Barriers.SignalAndWaitAsync("name", count, LockTests.TenMinutes);
                break;
            case "barrier for two groups":
                await process.Barriers.SignalAndWaitAsync("name", count / 2, LockTests.TenMinutes);
                break;
            case "barrier for pairs":
                await process.Barriers.SignalAndWaitAsync("name", 2, LockTests.TenMinutes);
                break;
            case "queue":
                Task<QueueItem?> taken = process.Queues.TakeAsync("name", LockTests.TenMinutes).AsTask();
                await allArrived.InPlace();
                await process.Queues.EnqueueAsync("name", "item"u8.ToArray());
                await (await taken)!.CompleteAsync();
                break;
            case "counter":
                await process.Counters.AddAsync("name");
                break;
            case "transaction":
                await process.TransactionRunner.RunAsync(IncrementAsync, CancellationToken.None);
                break;
            default:
                await using (await HoldAsync(process, primitive))
                    await allArrived.InPlace();
                break;
        }
    }

    private static async Task<bool> IncrementAsync(OptimisticTransaction transaction)
    {
        transaction.Put("name", await transaction.GetAsync("name") + "+");
        return true;
    }

    private static async Task<IAsyncDisposable> HoldAsync(CoordinationServices process, string primitive) => primitive switch
    {
        "lock" => await process.Locks.AcquireAsync("name", LockTests.TenMinutes),
        "shared lock" or "shared lock behind a writer" => await process.Locks.AcquireAsync("name", Shared),
        "semaphore" => await process.Semaphores.AcquireAsync("name", 3, LockTests.TenMinutes),
        _ => await process.Services.RegisterAsync("name", default, LockTests.TenMinutes),
    };
}
