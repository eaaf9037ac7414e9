using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using RaftKv.Node;
using RaftKv.Tests.Support;

namespace RaftKv.Hosting.Tests.Nodes;

/// <summary>Source: <see cref="HostedNodeOptions"/>.</summary>
public sealed class NodeOptionsTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public void Every_option_of_a_node_can_be_set_in_a_host() => Assert.Equal(
        [nameof(RaftNodeOptions.LoggerFactory)],
        typeof(RaftNodeOptions).GetProperties().Where(static option => option.PropertyType != typeof(IConfigurationSection))
            .Select(static option => option.Name).Where(static name => typeof(HostedNodeOptions).GetProperty(name) is null));

    [Fact]
    public async Task The_section_and_then_the_code_set_the_options_of_the_node()
    {
        Dictionary<string, string?> settings = TallyHosts.Settings(("PayloadBytesMax", "2MiB"), ("FormatMax", "2"), ("Zone", "a"));
        settings["RaftKv:ClusterId"] = "store";
        await using TestHost host = TestHost.Build(
            _folder, settings, static builder => builder.AddRaftNode(static (_, _) => new Tally(), static options => options.FormatMax = 3));

        RaftNodeOptions options = host.Host.GetTally().Options;

        Assert.Equal((2 << 20, 3, "a", "raftnode"), (options.PayloadBytesMax, options.FormatMax, options.Zone, options.ClusterId));
        Assert.Equal(Path.Combine(_folder.Path, "data", "nodes", "raftnode-1"), options.DataDirectory);
        Assert.Same(host.Log, options.LoggerFactory);
    }

    [Theory]
    [InlineData("CacheBytes", "64MiB", "RaftNode:CacheBytes is an option of the key-value store")]
    [InlineData("backup:Folder", "saved", "RaftNode:backup is an option of the key-value store")]
    [InlineData("PayloadMax", "1", "Did you mean PayloadBytesMax?")]
    [InlineData("Voters", "many", "RaftNode:Voters is 'many'")]
    [InlineData("Members", "nonsense", "RaftNode:Members cannot be read")]
    [InlineData("ElectionTicks", "1", "RaftNode:ElectionTicks is 1, but must be more than RaftNode:HeartbeatTicks")]
    [InlineData("ClusterId", "raftkv", "RaftNode:ClusterId and RaftKv:ClusterId are both 'raftkv'")]
    [InlineData("SharedSecret", "", "set RaftNode:SharedSecret or certificates")]
    [InlineData("SharedSecret", "${RAFTKV_SHARED_SECRET}", "RaftNode:SharedSecret looks like a placeholder")]
    public async Task An_invalid_setting_fails_the_start_with_its_key(string name, string value, string expected)
    {
        await using TestHost host = TestHost.Build(
            _folder, TallyHosts.Settings((name, value), ("SharedSecret", "the secret of the nodes")),
            static builder => builder.AddRaftNode(static (_, _) => new Tally()).UseHttpPort().Services.AddRaftKv());

        OptionsValidationException error = await Assert.ThrowsAsync<OptionsValidationException>(() => host.Host.StartAsync());

        Assert.Contains(expected, Assert.Single(error.Failures), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_node_in_memory_ignores_its_peers_and_writes_no_file()
    {
        await using TestHost host = TestHost.Build(
            _folder, TallyHosts.Settings(("InMemory", "true"), ("Peers", "no address")),
            static builder => builder.AddRaftNode(static (_, _) => new Tally()).UseHttpPort());
        await host.Host.StartAsync();

        await host.Host.GetTally().ProposeAsync(Tally.Add(2));

        Assert.Equal(2, await host.Host.ReadTotalAsync());
        Assert.Empty(Directory.GetFileSystemEntries(_folder.Path));
    }

    [Fact]
    public void A_second_node_is_refused()
    {
        IServiceCollection services = new ServiceCollection().AddRaftNode(static (_, _) => new Tally()).Services;

        Assert.Throws<InvalidOperationException>(() => services.AddRaftNode(static (_, _) => new Tally()));
    }
}
