namespace RaftKv.Tests.Network;

/// <summary>The test bed does what other tests rely on.</summary>
public sealed class TestNetworkTests
{
    private const int TimedOut = 124;

    [Fact, External]
    public async Task Names_resolve_only_on_the_hosts_of_the_test_network()
    {
        using TestNetwork network = TestNetwork.Create();
        string before = await File.ReadAllTextAsync("/etc/hosts");
        (TestHost a, TestHost b) = (network.AddHost("a"), network.AddHost("b"));
        network.SetName("all.shop", a.Address, b.Address, b.AddressV6);
        Assert.Equivalent(new[] { $"{a.Address}", $"{b.Address}", $"{b.AddressV6}" }, await ResolveAsync(a, "all.shop"), strict: true);
        b.Move();
        Assert.Equal([$"{b.Address}"], await ResolveAsync(a, "b"));
        Assert.Empty(await ResolveAsync(a, "unknown.shop"));
        Assert.Equal(before, await File.ReadAllTextAsync("/etc/hosts"));
    }

    [Fact, External]
    public async Task Dropped_traffic_gets_no_response_until_the_network_is_healed()
    {
        using TestNetwork network = TestNetwork.Create();
        (TestHost a, TestHost b, TestHost c) = (network.AddHost("a"), network.AddHost("b"), network.AddHost("c"));
        network.Partition(b);
        Assert.Equal(TimedOut, await KnockAsync(a, b, seconds: 0.3));
        Assert.Equal(1, await KnockAsync(a, c, seconds: 60));
        network.Heal();
        Assert.Equal(1, await KnockAsync(a, b, seconds: 60));
        network.Drop(c, a);
        Assert.Equal(TimedOut, await KnockAsync(a, c, seconds: 0.3));
    }

    [Fact, External]
    public async Task Disposing_the_network_ends_its_processes_including_frozen_ones()
    {
        int?[] ids;
        using (TestNetwork network = TestNetwork.Create())
        {
            TestHost host = network.AddHost("a");
            (HostProcess running, HostProcess frozen) = (host.Start("cat"), host.Start("cat"));
            frozen.Freeze();
            frozen.Thaw();
            await frozen.Input.WriteLineAsync("thawed");
            await frozen.ReportsAsync("thawed");
            frozen.Freeze();
            ids = [running.Id, frozen.Id];
            Assert.All(ids, id => Assert.True(Directory.Exists($"/proc/{id}/ns")));
        }
        Assert.All(ids, id => Assert.False(Directory.Exists($"/proc/{id}/ns")));
    }

    // Nobody listens, so an answer is a refusal, with exit code 1.
    private static Task<int> KnockAsync(TestHost from, TestHost to, double seconds) =>
        from.Start("timeout", $"{seconds}", Namespaces.Require("bash"), "-c", $"exec 3<>/dev/tcp/{to.Name}/1").Ended;

    private static async Task<string[]> ResolveAsync(TestHost host, string name)
    {
        HostProcess requesting = host.Start(Namespaces.Require("getent"), "ahosts", name);
        await requesting.Ended;
        return [.. requesting.Log.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => line.Split(' ')[0]).Distinct()];
    }
}
