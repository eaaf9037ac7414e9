using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text;
using System.Text.Json;
using RaftKv.Testing.Checkers;

namespace RaftKv.Tests.Network;

/// <summary>Servers of this build and of the last release in one cluster, under partitions. RAFTKV_LAST_RELEASE names that release.</summary>
[Long]
public sealed class MixedReadTests
{
    private const int ReadersPerServer = 3;
    private const int CallsPerPhase = 6;

    private static readonly TimeSpan RequestTime = TimeSpan.FromSeconds(2);
    private static readonly byte[] Key = [1];

    private readonly ConcurrentQueue<TimedCall<RegisterCall, string>> _calls = [];
    private int _writeCount;

    [Fact, Slow]
    public async Task Reads_are_linearizable_while_a_leader_of_either_release_loses_one_follower_and_then_both()
    {
        string? released = Environment.GetEnvironmentVariable("RAFTKV_LAST_RELEASE");
        Assert.SkipWhen(released is null, "RAFTKV_LAST_RELEASE is not set.");
        using TestNetwork network = TestNetwork.Create();
        HostedServer[] servers = await HostedServer.StartThreeAsync(network, released!);

        foreach (HostedServer leader in servers)
        {
            await leader.BecomeLeaderAsync(servers);
            HostedServer[] followers = [.. servers.Where(server => server != leader)];
            // The remaining follower of this build's leader is first of the same build, and then of the release.
            HostedServer first = followers[leader == servers[1] ? 0 : 1];
            await RunPhaseAsync(servers, quorum: servers);
            // This follower still hears the leader, so it keeps sending requests that never arrive.
            network.Drop(first.Host, leader.Host);
            await RunPhaseAsync(servers, quorum: [.. servers.Where(server => server != first)]);
            network.Partition(leader.Host);
            await RunPhaseAsync(servers, quorum: followers);
            network.Heal();
            await RunPhaseAsync(servers, quorum: servers);
        }

        LinearizabilityVerdict<RegisterCall, string> verdict = LinearizabilityChecker.Check(new Registers(), _calls);
        Assert.True(verdict.Outcome == LinearizabilityOutcome.Linearizable, verdict.ToString());
    }

    // All servers get reads, until each member of the quorum has served a number of writes, each followed by a read on the next member.
    private async Task RunPhaseAsync(HostedServer[] servers, HostedServer[] quorum)
    {
        Task writing = WriteAndReadBackAsync(quorum);
        await Task.WhenAll(servers.SelectMany(server => Enumerable.Repeat(server, ReadersPerServer)).Select(async server =>
        {
            for (int count = 0; count < 20 * CallsPerPhase && !writing.IsCompleted; count++)
                await TryReadAsync(server);
        }));
        await writing;
    }

    private async Task WriteAndReadBackAsync(HostedServer[] quorum)
    {
        // Writes with an unknown outcome would make the check expensive.
        foreach (HostedServer server in quorum)
            await server.ServesAsync();
        for (int count = 0; count < CallsPerPhase * quorum.Length; count++)
        {
            await Until.True(() => TryWriteAsync(quorum[count % quorum.Length]), "the quorum accepts a write");
            await Until.True(() => TryReadAsync(quorum[(count + 1) % quorum.Length]), "the quorum serves a read");
        }
    }

    private async Task<bool> TryWriteAsync(HostedServer server)
    {
        string value = $"{++_writeCount}";
        long start = Stopwatch.GetTimestamp();
        bool isDone = await server.TryCallAsync("kv/put", new { key = Key, value = Encoding.UTF8.GetBytes(value) }, RequestTime) is not null;
        _calls.Enqueue(new(new RegisterCall("", value), start, isDone ? Stopwatch.GetTimestamp() : long.MaxValue, isDone ? value : null));
        return isDone;
    }

    private async Task<bool> TryReadAsync(HostedServer server)
    {
        long start = Stopwatch.GetTimestamp();
        if (await server.TryCallAsync("kv/range", new { key = Key }, RequestTime) is not { } response)
            return false;
        byte[] value = response.TryGetProperty("kvs", out JsonElement pairs) ? pairs[0].GetProperty("value").GetBytesFromBase64() : [];
        _calls.Enqueue(new(new RegisterCall("", null), start, Stopwatch.GetTimestamp(), Encoding.UTF8.GetString(value)));
        return true;
    }
}
