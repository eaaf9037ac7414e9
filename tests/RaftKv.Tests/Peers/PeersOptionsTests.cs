using System.Net;
using System.Text;
using Microsoft.Extensions.Configuration;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Tests.Peers;

/// <summary>What may be written for <c>Peers</c> and beside it.</summary>
public sealed class PeersOptionsTests
{
    private const string Secret = "0123456789abcdef";

    [Theory]
    [InlineData("orders.shop.svc:7001")]
    [InlineData("10.0.0.1:7001, [fd00::2]:7001; orders-2:7002")]
    public void Names_and_addresses_beyond_loopback_need_a_secret(string peers)
    {
        Assert.Empty(new KeyValueStoreOptions { DataDirectory = "data", Peers = peers, SharedSecret = Secret }.FindMistakes());
        Assert.Contains("set SharedSecret", Mistake(new KeyValueStoreOptions { DataDirectory = "data", Peers = peers }), StringComparison.Ordinal);
    }

    [Fact]
    public void Loopback_needs_no_secret_unless_the_replica_listens_beyond_it()
    {
        const string Peers = "localhost:7001,127.0.0.1:7002,[::1]:7003";

        Assert.Empty(new KeyValueStoreOptions { DataDirectory = "data", Peers = Peers }.FindMistakes());
        KeyValueStoreOptions open = new() { DataDirectory = "data", Peers = Peers, Listen = new IPEndPoint(IPAddress.Any, 7001) };
        Assert.Contains("set SharedSecret", Mistake(open), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_store_without_credentials_can_be_restored_for_another_machine_but_not_opened()
    {
        using TemporaryFolder folder = new();
        using MemoryStream backup = new();
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions { Storage = new MemoryDirectory() }))
            await store.BackupAsync(backup);
        KeyValueStoreOptions options = new() { DataDirectory = folder.Path, Listen = IPEndPoint.Parse("192.0.2.1:7001") };

        StoreRecovery.Restore(options, new MemoryStream(backup.ToArray()));

        RaftKvException error = await Assert.ThrowsAsync<RaftKvException>(() => KeyValueStore.OpenAsync(options));
        Assert.StartsWith("Listen is 192.0.2.1:7001, which is not a loopback address", error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("orders")]
    [InlineData("orders:0")]
    [InlineData("orders:70000")]
    [InlineData("http://orders:7001")]
    [InlineData("1=orders:7001")]
    [InlineData("fd00::1:7001")]
    [InlineData("0.0.0.0:7001")]
    [InlineData(" , ")]
    public void A_malformed_Peers_value_is_reported(string peers) => Assert.StartsWith(
        $"Peers is '{peers}'",
        Mistake(new KeyValueStoreOptions { DataDirectory = "data", Peers = peers, SharedSecret = Secret }),
        StringComparison.Ordinal);

    [Fact]
    public void Membership_settings_that_conflict_with_Peers_or_require_it_are_rejected()
    {
        KeyValueStoreOptions numbered = new() { DataDirectory = "data", Peers = "localhost:7001", NodeId = new NodeId(2) };
        KeyValueStoreOptions listed = new() { DataDirectory = "data", Peers = "localhost:7001", Members = MemberEndPoint.ParseMembers("1=a:1") };

        Assert.EndsWith("leave NodeId out.", Mistake(numbered), StringComparison.Ordinal);
        Assert.EndsWith("leave Members out.", Mistake(listed), StringComparison.Ordinal);
        Assert.StartsWith("MayFound", Mistake(new KeyValueStoreOptions { DataDirectory = "data", MayFound = false }), StringComparison.Ordinal);
        Assert.StartsWith("Voters is 2", Mistake(new KeyValueStoreOptions { DataDirectory = "data", Voters = 2 }), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("\"a:1,b:2\"")]
    [InlineData("[\"a:1\", \"b:2\"]")]
    public void Peers_is_bound_from_a_string_or_an_array(string json)
    {
        using MemoryStream text = new(Encoding.UTF8.GetBytes($$"""{ "Peers": {{json}}, "Voters": 5, "Zone": "z1", "MayFound": false }"""));
        IConfiguration configuration = new ConfigurationBuilder().AddJsonStream(text).Build();

        KeyValueStoreOptions store = configuration.Get<KeyValueStoreOptions>()!;

        Assert.Equal(("a:1,b:2", 5, "z1", false), (store.Peers, store.Voters, store.Zone, store.MayFound));
        Assert.Equal("a:1,b:2", configuration.Get<RaftNodeOptions>()!.Peers);
    }

    private static string Mistake(KeyValueStoreOptions options) => Assert.Single(options.FindMistakes());
}
