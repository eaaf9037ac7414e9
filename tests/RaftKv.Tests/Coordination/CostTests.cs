using RaftKv.Coordination;
using RaftKv.Node.Tests.Support;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Coordination;

/// <summary>The cost of one participant does not depend on the number of participants.</summary>
public sealed class CostTests
{
    private const int Few = 20;

    // Concurrent arrivals read a page or two more. Reading the whole queue would cost 100 keys on average.
    private const int KeysSlack = 40;

    private static readonly LockOptions Shared = new() { Shared = true, TimeToLive = LockTests.TenMinutes.TimeToLive };

    public static MatrixTheoryData<string, bool> Cases =>
        new(["lock", "shared lock", "semaphore", "election", "barrier", "queue", "service", "counter", "transaction"], [false, true]);

    [Theory, MemberData(nameof(Cases))]
    public async Task Reads_and_writes_per_participant_stay_constant_with_ten_times_the_participants(string primitive, bool hasManyProcesses)
    {
        (double Keys, double Writes) few = await MeasureAsync(primitive, Few, hasManyProcesses);
        (double Keys, double Writes) many = await MeasureAsync(primitive, 10 * Few, hasManyProcesses);

        string each = $"Keys read and writes per participant: {few} with {Few} participants, {many} with {10 * Few}.";
        TestContext.Current.TestOutputHelper?.WriteLine(each);
        Assert.True(many.Keys <= few.Keys + KeysSlack && many.Writes <= few.Writes + 1.5, each);
    }

    private static async Task<(double Keys, double Writes)> MeasureAsync(string primitive, int count, bool hasManyProcesses)
    {
        await using OneMember member = await OneMember.OpenAsync();
        Interposed store = new(member.Store);
        ManualTime time = new();
        Coordinator process = new(store, time);
        TaskCompletionSource allArrived = new(TaskCreationOptions.RunContinuationsAsynchronously);
        List<Task> participants = [];
        for (int i = 0; i < count; i++)
        {
            process = hasManyProcesses ? new Coordinator(store, time) : process;
            TaskCompletionSource holds = new(TaskCreationOptions.RunContinuationsAsynchronously);
            Task participant = ParticipateAsync(process, primitive, count, allArrived.Task, holds);
            participants.Add(participant);
            // Spaces the arrivals out, so that the counts depend little on the threads' timing.
            await (primitive switch
            {
                "counter" or "transaction" => participant,
                "shared lock" => Task.WhenAny(holds.Task, participant),
                _ => member.PutAsync("pause", "pause", "pause"),
            });
        }
        allArrived.SetResult();
        await Task.WhenAll(participants);
        return ((double)store.KeysReturned / count, (double)store.Calls.Count(static call => call is "Transact" or "Grant" or "Revoke") / count);
    }

    private static async Task ParticipateAsync(Coordinator process, string primitive, int count, Task allArrived, TaskCompletionSource holds)
    {
        switch (primitive)
        {
            case "election":
                await foreach (Leadership _ in process.Elections.LeadAsync("name", default, LockTests.TenMinutes))
                {
                    await allArrived;
                    Assert.NotNull(await process.Elections.GetLeaderAsync("name"));
                    break;
                }
                break;
            case "barrier":
                await process.Barriers.SignalAndWaitAsync("name", count, LockTests.TenMinutes);
                break;
            case "queue":
                Task<QueueItem?> taken = process.Queues.TakeAsync("name", LockTests.TenMinutes).AsTask();
                await allArrived;
                await process.Queues.EnqueueAsync("name", "item"u8.ToArray());
                await (await taken)!.CompleteAsync();
                break;
            case "counter":
                await process.Counters.AddAsync("name");
                break;
            case "transaction":
                await process.Transactions.RunAsync(IncrementAsync, CancellationToken.None);
                break;
            default:
                await using (await HoldAsync(process, primitive))
                {
                    holds.SetResult();
                    await allArrived;
                }
                break;
        }
    }

    private static async Task<bool> IncrementAsync(OptimisticTransaction transaction)
    {
        transaction.Put("name", await transaction.GetAsync("name") + "+");
        return true;
    }

    private static async Task<IAsyncDisposable> HoldAsync(Coordinator process, string primitive) => primitive switch
    {
        "lock" => await process.Locks.AcquireAsync("name", LockTests.TenMinutes),
        "shared lock" => await process.Locks.AcquireAsync("name", Shared),
        "semaphore" => await process.Semaphores.AcquireAsync("name", 3, LockTests.TenMinutes),
        _ => await process.Services.RegisterAsync("name", default, LockTests.TenMinutes),
    };
}
