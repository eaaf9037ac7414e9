using RaftKv.Objects;

namespace RaftKv.Released.Tests;

/// <summary>Failure records, migrations, expiring keys and Orleans rows of an earlier release keep their meaning.</summary>
public sealed class ReleasedShopTests
{
    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithShops), MemberType = typeof(ReleasedFiles))]
    public async Task A_command_that_failed_in_the_release_has_no_effect_although_it_would_succeed_now(string release)
    {
        using ReleasedFiles files = new(release, "shop");
        await using KeyValueStore store = await KeyValueStore.OpenAsync(Layout.Alone(files.PathOf("shop")));
        foreach (string name in Layout.Objects)
        {
            using ReplicatedObject<Stock> stock = store.OpenObject<Stock, StockJson>(name);
            Assert.Equal(files.Seen($"shop.{name}"), await stock.QueryAsync(Stock.Describe));

            await stock.ExecuteAsync(new Clear());

            Assert.Equal("0 items, version 1", await stock.QueryAsync(Stock.Describe));
        }
    }

    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithShops), MemberType = typeof(ReleasedFiles))]
    public async Task Expiring_keys_keep_their_leases_and_expire(string release)
    {
        using ReleasedFiles files = new(release, "shop");
        ManualTime time = new() { Epoch = files.WrittenAt };
        await using KeyValueStore store = await KeyValueStore.OpenAsync(Layout.Alone(files.PathOf("shop"), time: time));
        Assert.Equal(files.Seen("shop"), await Contents.DescribeWithLeasesAsync(store));

        await Until.True(
            async () =>
            {
                time.Advance(TimeSpan.FromSeconds(2));
                return await store.GetAsync("sessions/eve") is null;
            },
            "the key of one minute expires");

        Assert.Equal(2, await store.CountAsync(KeyRange.Prefix("sessions/")));
    }

    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithShops), MemberType = typeof(ReleasedFiles))]
    public async Task Orleans_reads_its_rows_and_updates_them_with_their_ETags(string release)
    {
        using ReleasedFiles files = new(release, "shop");
        await using KeyValueStore store = await KeyValueStore.OpenAsync(Layout.Alone(files.PathOf("shop")));
        using Silo silo = new(store);

        Assert.Equal(files.Seen("shop.orleans"), await silo.DescribeAsync());

        MembershipTableData table = await silo.Members.ReadAllAsync();
        Assert.True(await silo.Members.UpdateRowAsync(table.Members[0].Item1, table.Members[0].Item2, table.Version.Next()));
        Assert.True(await silo.Reminders.RemoveRow(Silo.Cart, "pay", (await silo.Reminders.ReadRow(Silo.Cart, "pay"))!.ETag!));
        await silo.Storage.ClearStateAsync("items", Silo.Cart, await silo.ReadCartAsync());
        Assert.False((await silo.ReadCartAsync()).RecordExists);
    }
}
