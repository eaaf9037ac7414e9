using System.Diagnostics;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using RaftKv.Client;
using RaftKv.Coordination;
using V3Lockpb;

namespace RaftKv.Load.Server;

/// <summary>
/// Few and many callers of one process compete for one lock on three members, while another caller puts a key. It measures an embedded store,
/// <see cref="RaftKvClient"/> and etcd's Lock service. Each caller asks again after its release, so every phase takes a fixed time.
/// </summary>
internal sealed class LockBurst : IMeasurement
{
    private const int WarmUpSeconds = 8;
    private const int LeaseSeconds = 600;

    private static readonly LockOptions Patient = new() { WaitTimeout = Timeout.InfiniteTimeSpan };
    private static readonly TimeSpan PutInterval = TimeSpan.FromMilliseconds(5);

    // Acquires and releases a lock as the caller with a number.
    private delegate Task Take(string name, int caller, CancellationToken cancellationToken);

    public string Name => "lock-burst";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        int[] callers = options.ClientsOr(100, 10_000);
        int seconds = options.SecondsOr(8);
        List<Figure> figures = [];
        if (options.Only != ServerProgram.EtcdName)
        {
            await using StoreCluster cluster = await StoreCluster.StartAsync(Directory.CreateDirectory(Path.Combine(directory, "embedded")).FullName);
            figures.AddRange(await MeasureAsync("embedded", cluster.Leader, TakeWith(cluster.Leader), callers, seconds, hasTargets: true));
        }
        foreach (ServerProgram server in options.Servers)
        {
            using ServerCluster cluster = await ServerCluster.StartAsync(server, Path.Combine(directory, server.Name));
            await using RaftKvClient client = cluster.OpenClient();
            using ApiConnection connection = cluster.Connect();
            bool isEtcd = server.Name == ServerProgram.EtcdName;
            Take take = isEtcd ? await TakeWithAsync(connection, callers.Max()) : TakeWith(client);
            figures.AddRange(await MeasureAsync(isEtcd ? "etcd's Lock service" : "RaftKvClient", client, take, callers, seconds, !isEtcd));
        }
        return figures;
    }

    private static Take TakeWith(IKeyValueStore store) =>
        async (name, _, cancellationToken) => await (await store.Locks.AcquireAsync(name, Patient, cancellationToken)).DisposeAsync();

    // The leases are granted in advance and never renewed, which favors etcd.
    private static async Task<Take> TakeWithAsync(ApiConnection connection, int callers)
    {
        Etcdserverpb.Lease.LeaseClient leases = new(connection.Channel);
        V3Lockpb.Lock.LockClient locks = new(connection.Channel);
        await Parallel.ForAsync(1, callers + 1, new ParallelOptions { MaxDegreeOfParallelism = 100 }, async (id, cancel) =>
            await leases.LeaseGrantAsync(new LeaseGrantRequest { TTL = LeaseSeconds, ID = id }, cancellationToken: cancel));
        return async (name, caller, cancellationToken) =>
        {
            LockRequest request = new() { Name = ByteString.CopyFromUtf8(name), Lease = caller + 1 };
            LockResponse held = await locks.LockAsync(request, cancellationToken: cancellationToken);
            await locks.UnlockAsync(new UnlockRequest { Key = held.Key }, cancellationToken: cancellationToken);
        };
    }

    private static async Task<List<Figure>> MeasureAsync(string what, IKeyValueStore store, Take take, int[] callers, int seconds, bool hasTargets)
    {
        await RunPhaseAsync(store, take, callers[0], Math.Min(seconds, WarmUpSeconds));
        List<Phase> phases = [];
        foreach (int count in callers)
            phases.Add(await RunPhaseAsync(store, take, count, seconds));
        // The baseline comes last, because a server that is not native is slow until the JIT compiler has finished.
        Phase alone = await RunPhaseAsync(store, take, callers: 0, seconds);
        List<Figure> figures = [new($"{what}: another caller's put alone, p99", alone.PutMillis, "ms")];
        double? fewRate = null;
        foreach ((int count, Phase phase) in callers.Zip(phases))
        {
            (string rate, string p99) = ($"{what}, {count:N0} callers: hand-overs", $"{what}, {count:N0} callers: another caller's put, p99");
            figures.Add(hasTargets && fewRate is { } few ? Figure.AtLeast(rate, phase.PerSecond, few, "/s") : new(rate, phase.PerSecond, "/s"));
            figures.Add(hasTargets ? Figure.Below(p99, phase.PutMillis, 3 * alone.PutMillis, "ms") : new(p99, phase.PutMillis, "ms"));
            if (phase.Failed > 0)
                figures.Add(Figure.Below($"{what}, {count:N0} callers: failed calls", phase.Failed, 1, ""));
            fewRate ??= phase.PerSecond;
        }
        return figures;
    }

    private static async Task<Phase> RunPhaseAsync(IKeyValueStore store, Take take, int callers, int seconds)
    {
        using CancellationTokenSource end = new();
        // A canceled call may leave its key behind, so each phase has a lock of its own.
        string name = $"{Guid.NewGuid():N}";
        (long served, long failed) = (0, 0);
        long start = Stopwatch.GetTimestamp();
        Task<List<long>> puts = Task.Run(PutAsync);
        Task all = Task.WhenAll(Enumerable.Range(0, callers).Select(CallAsync));
        await Task.Delay(TimeSpan.FromSeconds(seconds));
        double perSecond = Interlocked.Read(ref served) / Stopwatch.GetElapsedTime(start).TotalSeconds;
        await end.CancelAsync();
        await all;
        return new Phase(perSecond, new Sample([.. (await puts).Order()], seconds).Millis(0.99), failed);

        async Task CallAsync(int caller)
        {
            while (await TryAsync(() => take(name, caller, end.Token)))
                Interlocked.Increment(ref served);
        }

        async Task<List<long>> PutAsync()
        {
            List<long> ticks = [];
            while (!end.IsCancellationRequested)
            {
                long sent = Stopwatch.GetTimestamp();
                await TryAsync(() => store.PutAsync("other"u8.ToArray(), default, cancellationToken: end.Token).AsTask());
                ticks.Add(Stopwatch.GetTimestamp() - sent);
                await Task.Delay(PutInterval);
            }
            return ticks;
        }

        async Task<bool> TryAsync(Func<Task> call)
        {
            try
            {
                await call();
                return !end.IsCancellationRequested;
            }
            catch (Exception failure) when (failure is RaftKvException or RpcException or OperationCanceledException)
            {
                Interlocked.Add(ref failed, end.IsCancellationRequested ? 0 : 1);
                return false;
            }
        }
    }

    private sealed record Phase(double PerSecond, double PutMillis, long Failed);
}
