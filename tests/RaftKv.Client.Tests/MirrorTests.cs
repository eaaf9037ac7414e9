using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Client.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Client.Tests;

/// <summary>What applications use: copies of a range in memory, and clients that the configuration sets up.</summary>
[Collection(nameof(WaitingTests))]
public sealed class MirrorTests(Homes homes)
{
    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task A_mirror_shows_complete_revisions_before_and_after_a_compaction(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        await store.PutAsync("mirror/a", "1");
        await using Mirror mirror = await Mirror.OpenAsync(store, KeyRange.Prefix("mirror/"));
        Assert.Equal("1", mirror.Present.Items["mirror/a"].ValueText);

        TransactionResult moved = await store.TransactAsync(Transaction.Always(Operation.Delete("mirror/a"), Operation.Put("mirror/b", "2")));
        MirrorView view = await mirror.WaitAsync(moved.Revision);
        Assert.Equal(["mirror/b"], view.Items.Keys);
        await store.CompactAsync(moved.Revision);
        long after = (await store.PutAsync("mirror/c", "3")).Revision;
        Assert.Equal(["mirror/b", "mirror/c"], (await mirror.WaitAsync(after)).Items.Keys.Order());
    }

    [Fact]
    public async Task A_mirror_throws_after_its_watch_fails_and_keeps_its_last_view_after_disposal()
    {
        IKeyValueStore store = await homes.OpenAsync(Home.Embedded);
        await using Mirror failed = await Mirror.OpenAsync(new Interposed(store) { RefusesWatches = true }, KeyRange.Prefix("stale/"));
        Mirror closed = await Mirror.OpenAsync(store, KeyRange.Prefix("stale/"));

        await failed.Completion;
        await closed.DisposeAsync();

        Assert.Equal("Not here.", Assert.Throws<RaftKvException>(() => failed.Present).Message);
        Assert.Empty(closed.Present.Items);
    }

    [Fact]
    public async Task A_client_is_created_from_configuration_and_an_invalid_setting_is_named()
    {
        Uri live = await homes.AddressAsync(Home.Server);
        await using ServiceProvider services = Build(("EndPoints", live.Authority), ("RequestTimeout", "00:03:00"));
        IKeyValueStore store = services.GetRequiredService<IKeyValueStore>();
        Assert.Same(services.GetRequiredService<RaftKvClient>(), store);
        await store.PutAsync("configured", "1");

        await using ServiceProvider wrong = Build(("RequestTimeout", "soon"));
        RaftKvException refused = Assert.Throws<RaftKvException>(() => wrong.GetRequiredService<IKeyValueStore>());
        Assert.StartsWith("RaftKv:Client:RequestTimeout is 'soon'", refused.Message, StringComparison.Ordinal);
    }

    private static ServiceProvider Build(params (string Name, string Value)[] settings)
    {
        IConfiguration configuration = new ConfigurationBuilder()
            .AddInMemoryCollection(settings.Select(setting => KeyValuePair.Create($"RaftKv:Client:{setting.Name}", (string?)setting.Value)))
            .Build();
        return new ServiceCollection().AddSingleton(configuration).AddRaftKvClient().BuildServiceProvider();
    }
}
