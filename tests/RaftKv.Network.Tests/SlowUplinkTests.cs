using System.Collections.Concurrent;
using System.Security.Cryptography;

namespace RaftKv.Tests.Network;

/// <summary>The kernel narrows the leader's uplink and drops its packets, while the followers write.</summary>
[Long]
public sealed class SlowUplinkTests
{
    private const int Megabit = 125_000;
    private const int WritersPerFollower = 4;
    private const int AttemptsMax = 5;

    private static readonly TimeSpan RequestTime = TimeSpan.FromSeconds(4);

    private readonly ConcurrentQueue<string> _acknowledgedKeys = [];
    private int _writeCount;

    [Fact, Slow]
    public async Task The_leader_hands_over_and_no_acknowledged_write_is_lost()
    {
        using TestNetwork network = TestNetwork.Create();
        HostedServer[] servers = await HostedServer.StartThreeAsync(network);

        // The narrow link drops heartbeats too, so the followers sometimes elect a new leader before the old one hands over.
        for (int attempt = 1; ; attempt++)
        {
            HostedServer leader = (await HostedServer.LeaderFirstAsync(servers))[0];
            Task succession = Until.True(async () => (await HostedServer.LeaderFirstAsync(servers))[0] != leader, "another member leads");
            await WriteBehindNarrowUplinkAsync(servers, leader, isDone: _ => succession.IsCompleted);
            await succession;
            if (leader.Process.Log.Contains("its links hold up the commits", StringComparison.Ordinal))
                break;
            Assert.True(attempt < AttemptsMax, $"{attempt} leaders were deposed, and none handed over.");
        }

        await ExpectAcknowledgedKeysAsync(servers);
    }

    // The last release neither starts a trial nor takes part in one, so the leader may stay.
    [Fact, Slow]
    public async Task Beside_the_last_release_no_acknowledged_write_is_lost_with_either_as_the_leader()
    {
        string? released = Environment.GetEnvironmentVariable("RAFTKV_LAST_RELEASE");
        Assert.SkipWhen(released is null, "RAFTKV_LAST_RELEASE is not set.");
        using TestNetwork network = TestNetwork.Create();
        HostedServer[] servers = await HostedServer.StartThreeAsync(network, released!);

        foreach (HostedServer leader in servers[..2])
        {
            await leader.BecomeLeaderAsync(servers);
            await WriteBehindNarrowUplinkAsync(servers, leader, isDone: static writeCount => writeCount == 3);
            await ExpectAcknowledgedKeysAsync(servers);
        }
    }

    private async Task WriteBehindNarrowUplinkAsync(HostedServer[] servers, HostedServer leader, Predicate<int> isDone)
    {
        HostedServer[] followers = [.. servers.Where(server => server != leader)];
        await Task.WhenAll(followers.Select(follower => follower.ServesAsync()));
        await Task.WhenAll(followers.Select(PutAsync));
        leader.Host.LimitUplink(Megabit);
        await Task.WhenAll(followers.SelectMany(static follower => Enumerable.Repeat(follower, WritersPerFollower)).Select(async follower =>
        {
            for (int count = 0; !isDone(count); count++)
                await PutAsync(follower);
        }));
        leader.Host.RestoreUplink();
    }

    private async Task PutAsync(HostedServer server)
    {
        string key = $"key{Interlocked.Increment(ref _writeCount)}";
        if (await server.TryPutAsync(key, RandomNumberGenerator.GetBytes(64 * 1024), RequestTime))
            _acknowledgedKeys.Enqueue(key);
    }

    private async Task ExpectAcknowledgedKeysAsync(HostedServer[] servers)
    {
        Assert.NotEmpty(_acknowledgedKeys);
        foreach (HostedServer server in servers)
        {
            // A member that has acknowledged a write has applied all earlier ones.
            await server.ServesAsync();
            foreach (string key in _acknowledgedKeys)
                Assert.True(await server.HasAsync(key), $"{server.Host.Name} lacks {key}.");
        }
    }
}
