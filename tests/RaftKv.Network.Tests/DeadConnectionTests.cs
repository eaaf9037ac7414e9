using System.Security.Cryptography;

// Each test has several servers.
[assembly: Xunit.v3.Parallelization(Mode = Xunit.Sdk.ParallelMode.None)]

namespace RaftKv.Tests.Network;

/// <summary>Members notice connections that died without a word, and keep those that are only slow. The kernel alone would take minutes.</summary>
[Long]
public sealed class DeadConnectionTests
{
    private const string Lost = "cannot send to member";

    [Fact]
    public async Task Followers_that_return_at_other_addresses_serve_again()
    {
        using TestNetwork network = TestNetwork.Create();
        HostedServer[] servers = await HostedServer.StartThreeAsync(network);
        foreach (HostedServer follower in (await HostedServer.LeaderFirstAsync(servers))[1..])
        {
            follower.Host.Unplug();
            follower.Host.Move();
            follower.Host.Plug();
            await follower.ServesAsync();
        }
        foreach (HostedServer server in servers)
            await server.ServesAsync();
    }

    [Fact]
    public async Task Both_sides_detect_a_silent_partition_and_reconnect_after_it_heals()
    {
        using TestNetwork network = TestNetwork.Create();
        HostedServer[] servers = await HostedServer.LeaderFirstAsync(await HostedServer.StartThreeAsync(network));
        await NoticesAsync(servers, () => network.Partition(servers[2].Host));
        network.Heal();
        await servers[2].ServesAsync();
    }

    [Fact, Slow]
    public async Task A_frozen_member_is_detected_although_its_kernel_still_responds()
    {
        using TestNetwork network = TestNetwork.Create();
        HostedServer[] servers = await HostedServer.LeaderFirstAsync(await HostedServer.StartThreeAsync(network));
        await NoticesAsync(servers[..2], servers[2].Process.Freeze);
        servers[2].Process.Thaw();
        await servers[2].ServesAsync();
    }

    [Fact, Slow]
    public async Task An_entry_crosses_a_slow_link_even_if_it_takes_longer_than_any_timeout()
    {
        using TestNetwork network = TestNetwork.Create();
        HostedServer[] servers = await HostedServer.LeaderFirstAsync(await HostedServer.StartThreeAsync(network));
        servers[2].Host.LimitRate(bytesPerSecond: 100_000);
        Assert.True(await servers[0].TryPutAsync("large", RandomNumberGenerator.GetBytes(1_200_000), Until.WaitLimit));
        await Until.True(() => servers[2].HasAsync("large"), "the entry has arrived");
    }

    private static async Task NoticesAsync(HostedServer[] servers, Action fault)
    {
        foreach (HostedServer server in servers)
            await server.ServesAsync();
        int[] before = [.. servers.Select(server => Count(server, Lost))];
        fault();
        await Until.True(() => servers.Zip(before).All(pair => Count(pair.First, Lost) > pair.Second), "the silence is noticed");
    }

    private static int Count(HostedServer server, string text) => server.Process.Log.AsSpan().Count(text);
}
