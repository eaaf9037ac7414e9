using System.Net;
using System.Text;
using Microsoft.Extensions.Configuration;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Samples.Cluster.Processes;
using RaftKv.Storage.Mvcc;
using RaftKv.Tests.Support;

namespace RaftKv.Tests;

/// <summary>Options as hosts read them from appsettings.json and from the environment: nothing of them is lost without a word.</summary>
public sealed class ConfigurationTests
{
    [Fact]
    public void Every_option_is_bound()
    {
        KeyValueStoreOptions options = Bind("""
            {
              "DataDirectory": "data", "ClusterId": "orders", "NodeId": 2, "Listen": "127.0.0.1:7002", "TickInterval": "00:00:00.050",
              "Address": "db2.example:7002",
              "Members": { "1": "127.0.0.1:7001", "2": "db2.example:7002", "3": "[::1]:7003" }
            }
            """);

        Assert.Equal((new NodeId(2), "orders", "data"), (options.NodeId, options.ClusterId, options.DataDirectory));
        Assert.Equal((IPEndPoint.Parse("127.0.0.1:7002"), TimeSpan.FromMilliseconds(50)), (options.Listen, options.TickInterval));
        Assert.Equal(new DnsEndPoint("db2.example", 7002), options.Address);
        Assert.Equal(new Dictionary<NodeId, EndPoint>
        {
            [new NodeId(1)] = IPEndPoint.Parse("127.0.0.1:7001"),
            [new NodeId(2)] = new DnsEndPoint("db2.example", 7002),
            [new NodeId(3)] = IPEndPoint.Parse("[::1]:7003"),
        }, options.Members);
        Assert.Empty(options.Validate());
    }

    [Fact]
    public void An_option_that_is_not_configured_keeps_its_default()
    {
        KeyValueStoreOptions options = Bind("""{ "DataDirectory": "data" }""");

        Assert.Equal((new NodeId(1), null, 0), (options.NodeId, options.Listen, options.Members.Count));
        Assert.Empty(options.Validate());
    }

    [Fact]
    public void Environment_variables_override_a_configuration_file()
    {
        const string Prefix = "RAFTKV_TEST_CONFIGURATION_";
        Environment.SetEnvironmentVariable(Prefix + "NodeId", "3");
        Environment.SetEnvironmentVariable(Prefix + "Members__3", "127.0.0.1:7103");

        KeyValueStoreOptions options = new ConfigurationBuilder()
            .AddJsonStream(Json("""{ "NodeId": "1", "Members": { "1": "127.0.0.1:7001", "3": "127.0.0.1:7003" } }"""))
            .AddEnvironmentVariables(Prefix)
            .Build().Get<KeyValueStoreOptions>()!;

        Assert.Equal(new NodeId(3), options.NodeId);
        Assert.Equal(["127.0.0.1:7001", "127.0.0.1:7103"], options.Members.OrderBy(member => member.Key).Select(member => $"{member.Value}"));
    }

    [Theory]
    [InlineData("""{ "NodeId": "two" }""", "NodeId is 'two'")]
    [InlineData("""{ "NodeId": "0" }""", "NodeId is '0'")]
    [InlineData("""{ "NodeId": { "Value": 2 } }""", "NodeId is a section")]
    [InlineData("""{ "Listen": "db1.example:7001" }""", "Listen is 'db1.example:7001'")]
    [InlineData("""{ "Listen": "7001" }""", "Listen is '7001'")]
    [InlineData("""{ "JoinThrough": "db1.example" }""", "JoinThrough is 'db1.example'")]
    [InlineData("""{ "Address": "db1.example:port" }""", "Address is 'db1.example:port'")]
    [InlineData("""{ "Members": "127.0.0.1:7001" }""", "Members is '127.0.0.1:7001'")]
    [InlineData("""{ "Members": { "one": "127.0.0.1:7001" } }""", "Members:one is 'one'")]
    [InlineData("""{ "Members": { "1": "127.0.0.1" } }""", "Members:1 is '127.0.0.1'")]
    [InlineData("""{ "Members": { "1": "" } }""", "Members:1 is empty")]
    [InlineData("""{ "Members": [ "127.0.0.1:7001" ] }""", "Members:0 is '0'")]
    [InlineData("""{ "Certificates": "certificates/" }""", "Certificates cannot be set by configuration")]
    public async Task An_invalid_value_is_reported_with_its_key(string json, string output)
    {
        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => KeyValueStore.OpenAsync(Bind(json)));

        Assert.Equal(RaftKvError.InvalidOptions, refusal.Error);
        Assert.StartsWith(output, refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void RaftNodeOptions_bind_from_configuration_in_the_same_way()
    {
        RaftNodeOptions options = new ConfigurationBuilder()
            .AddJsonStream(Json("""{ "NodeId": "2", "Listen": "127.0.0.1:7002", "Members": { "1": "db1.example:7001", "2": "127.0.0.1:7002" } }"""))
            .Build().Get<RaftNodeOptions>()!;

        Assert.Equal((new NodeId(2), "127.0.0.1:7002"), (options.NodeId, $"{options.Listen}"));
        Assert.Equal([new NodeId(1), new NodeId(2)], options.Members.Keys.Order());
    }

    [Long]
    [Fact(Timeout = 900_000)]
    public async Task Three_configured_replicas_are_three_members_of_one_cluster()
    {
        using TemporaryFolder folder = new();
        IPEndPoint[] addresses = [.. FreePorts.Pick(3)];
        string members = string.Join(", ", addresses.Select((address, i) => $"\"{i + 1}\": \"{address}\""));
        KeyValueStore[] stores = await Task.WhenAll(addresses.Select((address, i) => KeyValueStore.OpenAsync(Bind($$"""
            {
              "DataDirectory": {{System.Text.Json.JsonSerializer.Serialize(Path.Combine(folder.Path, $"{i + 1}"))}},
              "NodeId": {{i + 1}}, "Listen": "{{address}}", "Members": { {{members}} }, "RequestTimeout": "00:01:00"
            }
            """))));

        await stores[0].PutAsync("k", "v");

        Assert.Equal("v", (await stores[2].GetAsync("k"))?.ValueText);
        Assert.Equal(new NodeId(3), stores[2].Status.NodeId);
        await Task.WhenAll(stores.Select(store => store.DisposeAsync().AsTask()));
    }

    [Fact]
    public async Task A_store_ignores_later_changes_of_its_options()
    {
        using TemporaryFolder folder = new();
        KeyValueStoreOptions options = new() { DataDirectory = Path.Combine(folder.Path, "first") };
        await using KeyValueStore store = KeyValueStore.Prepare(options);

        options.DataDirectory = Path.Combine(folder.Path, "second");
        await store.StartAsync();

        Assert.Equal(["first"], Directory.GetDirectories(folder.Path).Select(Path.GetFileName));
    }

    [Fact]
    public async Task A_node_and_a_host_ignore_later_changes_of_their_options()
    {
        using TemporaryFolder folder = new();
        RaftNodeOptions options = new() { DataDirectory = Path.Combine(folder.Path, "node") };
        await using RaftNode node = await RaftNode.StartAsync(options, static directory => new KeyValueStateMachine(directory, new MvccOptions()));

        (options.DataDirectory, options.NodeId) = (Path.Combine(folder.Path, "host"), new NodeId(2));
        await using NodeHost host = await NodeHost.OpenAsync(options);
        options.NodeId = new NodeId(3);

        Assert.Equal((new NodeId(1), new NodeId(2)), (node.NodeId, host.NodeId));
    }

    private static KeyValueStoreOptions Bind(string json) =>
        new ConfigurationBuilder().AddJsonStream(Json(json)).Build().Get<KeyValueStoreOptions>()!;

    private static MemoryStream Json(string text) => new(Encoding.UTF8.GetBytes(text));
}
