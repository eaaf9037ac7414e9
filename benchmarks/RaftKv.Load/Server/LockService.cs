using System.Diagnostics;
using Etcdserverpb;
using Google.Protobuf;
using V3Lockpb;

namespace RaftKv.Load.Server;

/// <summary>The Lock service, with a lease for each client: each takes and releases a lock of its own, and then all wait for the same one.</summary>
internal sealed class LockService : ServerComparison
{
    private const int LeaseSeconds = 600;

    private static readonly TimeSpan TimeToCome = TimeSpan.FromSeconds(5);

    public override string Name => "lock-service";

    protected override async Task MeasureAsync(ServerCluster cluster, LoadOptions options, Readings readings)
    {
        int[] loads = options.Clients;
        using ApiConnection connection = cluster.Connect();
        V3Lockpb.Lock.LockClient locks = new(connection.Channel);
        Etcdserverpb.Lease.LeaseClient leases = new(connection.Channel);
        for (int client = 0; client <= loads.Max(); client++)
            await leases.LeaseGrantAsync(new LeaseGrantRequest { TTL = LeaseSeconds, ID = client + 1 });
        foreach (int clients in loads)
        {
            for (int run = 0; run < options.Runs; run++)
            {
                Sample sample = await ClosedLoop.RunAsync(clients, options.Seconds, client => TakeAsync($"own{client}", client), isWarm: run > 0);
                readings.Add($"locks taken and released, {clients:N0} in flight", sample.PerSecond, "/s");
            }
        }
        double handOver = await HandOverAsync(loads.Max(), (client, hold) => TakeAsync("one", client, hold).AsTask());
        readings.Add($"{loads.Max():N0} wait for one lock of the service: from one to the next", handOver, "ms");

        async ValueTask<UnlockResponse> TakeAsync(string name, int client, Func<Task>? hold = null)
        {
            LockResponse held = await locks.LockAsync(new LockRequest { Name = ByteString.CopyFromUtf8(name), Lease = client + 1 });
            if (hold is not null)
                await hold();
            return await locks.UnlockAsync(new UnlockRequest { Key = held.Key });
        }
    }

    // One holds the lock until the others have had time to come. Then it counts how long it takes from one to the next.
    private static async Task<double> HandOverAsync(int waiters, Func<int, Func<Task>, Task> take)
    {
        TaskCompletionSource isHeld = new(TaskCreationOptions.RunContinuationsAsynchronously);
        TaskCompletionSource release = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Task first = take(0, () =>
        {
            isHeld.SetResult();
            return release.Task;
        });
        await isHeld.Task;
        int served = 0;
        Task others = Task.WhenAll(Enumerable.Range(1, waiters).Select(number => take(number, () =>
        {
            served++;
            return Task.CompletedTask;
        })));
        await Task.Delay(TimeToCome);
        long start = Stopwatch.GetTimestamp();
        release.SetResult();
        await Task.WhenAll(first, others);
        double millis = Stopwatch.GetElapsedTime(start).TotalMilliseconds;
        return served == waiters
            ? millis / waiters
            : throw new InvalidOperationException($"{served} of {waiters} held the lock one after the other.");
    }
}
