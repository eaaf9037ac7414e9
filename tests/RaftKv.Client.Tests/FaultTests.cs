using System.Globalization;
using System.Net;
using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;
using RaftKv.Raft;
using RaftKv.Testing.Network;
using RaftKv.Watch;

namespace RaftKv.Client.Tests;

/// <summary>
/// Clients behind proxies that break, delay and hold up their connections. <c>RAFTKV_FAULT_SECONDS</c> says for how long, <c>RAFTKV_SEED</c> draws
/// another order of faults.
/// </summary>
public sealed class FaultTests(ITestOutputHelper output) : IAsyncDisposable
{
    private const string End = "fault/end";

    private static readonly TimeSpan Duration = TimeSpan.FromSeconds(
        double.Parse(Environment.GetEnvironmentVariable("RAFTKV_FAULT_SECONDS") ?? "6", CultureInfo.InvariantCulture));

    private static readonly ulong Seed = ulong.Parse(Environment.GetEnvironmentVariable("RAFTKV_SEED") ?? "1", CultureInfo.InvariantCulture);

    private readonly CancellationTokenSource _over = new();
    private readonly Lock _lock = new();
    private readonly Dictionary<string, WriteOutcome?> _written = [];
    private LockHandle? _holder;
    private int _holds;

    [Long]
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Under_faults_watches_miss_nothing_locks_stay_exclusive_and_no_write_is_applied_twice(bool isEtcd)
    {
        await using TestServer server = isEtcd ? await RealEtcd.StartAsync() : await TestServer.StartAsync();
        EndPoint target = new IPEndPoint(IPAddress.Loopback, server.Port);
        await using FaultProxy one = new(target, Seed);
        await using FaultProxy two = new(target, Seed + 1);
        await using RaftKvClient safe = new(server.Url);
        RaftKvClientOptions options = new()
        {
            EndPoints = $"{one.EndPoint},{two.EndPoint}",
            RequestTimeout = TimeSpan.FromSeconds(2),
            KeepAliveInterval = TimeSpan.FromSeconds(isEtcd ? 5 : 1),
            // So that servers are told to stop and to go on all the time.
            WatchBufferBytes = 20,
        };
        await using RaftKvClient first = new(options);
        await using RaftKvClient second = new(options);

        Task<List<string>[]> watching = Task.WhenAll(FollowAsync(first), FollowAsync(second), FollowAsync(second));
        Task[] busy = [WriteAsync(first, "a"), WriteAsync(second, "b"), LockAsync(first), LockAsync(second), LockAsync(second)];
        int faults = await TroubleAsync([one, two], new SplittableRandom(Seed));
        await _over.CancelAsync();
        await Task.WhenAll(busy);
        await safe.PutAsync(End, "");

        List<string> history = await FollowAsync(safe);
        output.WriteLine($"seed {Seed}: {faults} faults, {_written.Count} writes, {history.Count} changes, {_holds} holds, "
            + $"{_written.Values.Count(outcome => outcome == WriteOutcome.Unknown)} unknown");
        foreach (List<string> seen in await watching.WaitAsync(TimeSpan.FromMinutes(1)))
            Assert.Equal(history, seen);
        Dictionary<string, int> times = history.CountBy(change => change.Split('=')[1]).ToDictionary();
        Assert.Empty(_written.Where(write => !Fits(write.Value, times.GetValueOrDefault(write.Key))));
        Assert.True(_holds > 0);
    }

    public ValueTask DisposeAsync()
    {
        _over.Dispose();
        return ValueTask.CompletedTask;
    }

    private static bool Fits(WriteOutcome? outcome, int times) => outcome switch
    {
        null => times == 1,
        WriteOutcome.NotApplied => times == 0,
        _ => times <= 1,
    };

    private static async Task<List<string>> FollowAsync(RaftKvClient store)
    {
        List<string> seen = [];
        await foreach (WatchBatch batch in store.WatchAsync(KeyRange.Prefix("fault/"), new WatchOptions { FromRevision = 1 }))
        {
            seen.AddRange(batch.Events.Select(change => $"{change.Revision} {change.Current!.KeyText}={change.Current.ValueText}"));
            if (batch.Events[^1].Current!.KeyText == End)
                break;
        }
        return seen;
    }

    private static async Task<int> TroubleAsync(FaultProxy[] proxies, SplittableRandom random)
    {
        int faults = 0;
        long start = TimeProvider.System.GetTimestamp();
        for (; TimeProvider.System.GetElapsedTime(start) < Duration; faults++)
        {
            FaultProxy proxy = proxies[random.Next(proxies.Length)];
            proxy.Faults = random.Next(5) switch
            {
                0 => new ProxyFaults { StallsBack = true },
                1 => new ProxyFaults { StallsThere = true },
                2 => new ProxyFaults { Delay = TimeSpan.FromMilliseconds(random.Next(50)) },
                _ => ProxyFaults.None,
            };
            if (random.Chance(0.5))
                proxy.Break();
            await Task.Delay(TimeSpan.FromMilliseconds(random.Next(300)), TimeProvider.System);
        }
        foreach (FaultProxy proxy in proxies)
            proxy.Faults = ProxyFaults.None;
        return faults;
    }

    private async Task WriteAsync(RaftKvClient client, string name)
    {
        for (int i = 0; !_over.IsCancellationRequested; i++)
        {
            WriteOutcome? outcome = null;
            try
            {
                await client.PutAsync($"fault/{name}", $"{name}{i}");
            }
            catch (RaftKvException failed)
            {
                outcome = failed.Outcome;
            }
            lock (_lock)
                _written.Add($"{name}{i}", outcome);
        }
    }

    private async Task LockAsync(RaftKvClient client)
    {
        while (!_over.IsCancellationRequested)
        {
            try
            {
                await using LockHandle held = await client.Locks.AcquireAsync(
                    "faults", new LockOptions { TimeToLive = TimeSpan.FromSeconds(2), WaitTimeout = TimeSpan.FromSeconds(3) });
                lock (_lock)
                {
                    Assert.False(held.IsHeld && _holder is { IsHeld: true }, "Two hold the lock.");
                    _holder = held;
                    _holds++;
                }
            }
            catch (RaftKvException)
            {
                // The cluster could not be asked in time; the next attempt may go better.
            }
        }
    }
}
