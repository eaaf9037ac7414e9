using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Messaging;

namespace RaftKv.Integrations.Tests.Silos;

/// <summary>Source: the documentation of Orleans' IMembershipTable and IGatewayListProvider.</summary>
public abstract class MembershipTests(bool isRemote) : ProviderTests(isRemote)
{
    private static readonly DateTime Noon = new(2030, 1, 1, 12, 0, 0, DateTimeKind.Utc);

    private IMembershipTable Table => field ??= Silo().GetRequiredService<IMembershipTable>();

    [Fact]
    public async Task An_inserted_row_is_read_back_unchanged_with_the_new_table_version()
    {
        await Table.InitializeMembershipTableAsync(true);
        MembershipTableData empty = await Table.ReadAllAsync();
        Assert.Equal((0, 0), (empty.Members.Count, empty.Version.Version));
        MembershipEntry entry = Entry(1);
        (entry.SiloAddress, entry.SiloName) = (SiloAddress.New(IPAddress.IPv6Loopback, 1, 7), "silo \"é\"/");
        (entry.RoleName, entry.UpdateZone, entry.FaultZone, entry.IAmAliveTime) = ("role", 2, 3, Noon.AddTicks(1));
        entry.AddSuspector(Entry(2).SiloAddress, Noon.AddTicks(2));

        Assert.True(await Table.InsertRowAsync(entry, empty.Version.Next()));

        MembershipTableData table = await Table.ReadAllAsync();
        MembershipEntry read = Assert.Single(table.Members).Item1;
        Assert.All(typeof(MembershipEntry).GetProperties(), property => Assert.Equal(property.GetValue(entry), property.GetValue(read)));
        Assert.Equal(DateTimeKind.Utc, read.StartTime.Kind);
        Assert.Equal(1, table.Version.Version);
        Assert.NotEqual(empty.Version.VersionEtag, table.Version.VersionEtag);
    }

    [Fact]
    public async Task Writes_with_stale_versions_stale_etags_or_duplicate_or_missing_rows_change_nothing()
    {
        TableVersion stale = (await Table.ReadAllAsync()).Version.Next();
        await InsertAsync(Entry(1));
        MembershipTableData first = await Table.ReadAllAsync();
        Assert.True(await Table.UpdateRowAsync(Entry(1, SiloStatus.ShuttingDown), first.Members[0].Item2, first.Version.Next()));
        MembershipTableData table = await Table.ReadAllAsync();
        (string etag, TableVersion next, long revision) = (table.Members[0].Item2, table.Version.Next(), Test.Member.Status.Revision);

        Assert.False(await Table.InsertRowAsync(Entry(2), stale));
        Assert.False(await Table.InsertRowAsync(Entry(1), next));
        Assert.False(await Table.UpdateRowAsync(Entry(1), etag, first.Version.Next()));
        Assert.False(await Table.UpdateRowAsync(Entry(1), first.Members[0].Item2, next));
        Assert.False(await Table.UpdateRowAsync(Entry(1), "not an etag", next));
        Assert.False(await Table.UpdateRowAsync(Entry(2), "0", next));

        Assert.Equal((revision, SiloStatus.ShuttingDown, 2), (Test.Member.Status.Revision, table.Members[0].Item1.Status, table.Version.Version));
    }

    [Fact]
    public async Task Exactly_one_of_the_concurrent_writes_with_the_same_table_version_succeeds()
    {
        TableVersion next = (await Table.ReadAllAsync()).Version.Next();

        bool[] results = await Task.WhenAll(Enumerable.Range(1, 20).Select(port => Table.InsertRowAsync(Entry(port), next)));

        Assert.Single(results, succeeded => succeeded);
        Assert.Single((await Table.ReadAllAsync()).Members);
    }

    [Fact]
    public async Task A_heartbeat_changes_only_IAmAliveTime_and_is_not_undone_by_a_stale_update()
    {
        await InsertAsync(Entry(1));
        MembershipTableData before = await Table.ReadAllAsync();

        await Table.UpdateIAmAliveAsync(new MembershipEntry { SiloAddress = Entry(1).SiloAddress, IAmAliveTime = Noon.AddMinutes(1) });

        MembershipTableData after = await Table.ReadRowAsync(Entry(1).SiloAddress);
        (MembershipEntry row, string etag) = Assert.Single(after.Members);
        Assert.Equal((before.Version, before.Members[0].Item2), (after.Version, etag));
        Assert.Equal((SiloStatus.Active, "host", Noon.AddMinutes(1)), (row.Status, row.HostName, row.IAmAliveTime));
        Assert.True(await Table.UpdateRowAsync(before.Members[0].Item1, before.Members[0].Item2, before.Version.Next()));
        Assert.Equal(Noon.AddMinutes(1), (await Table.ReadAllAsync()).Members[0].Item1.IAmAliveTime);
    }

    [Fact]
    public async Task Cleanup_removes_only_long_dead_silos_and_a_late_heartbeat_leaves_no_key()
    {
        MembershipEntry[] dead = [.. Enumerable.Range(1, 4).Select(port => Entry(port, SiloStatus.Dead))];
        DateTime limit = Noon.AddDays(1);
        dead[1].StartTime = limit;
        dead[2].AddSuspector(dead[0].SiloAddress, limit);
        await InsertAsync([.. dead, Entry(5), Entry(6, SiloStatus.Joining), Entry(7, SiloStatus.ShuttingDown)]);
        await Table.UpdateIAmAliveAsync(dead[0]);
        await Table.UpdateIAmAliveAsync(new MembershipEntry { SiloAddress = dead[3].SiloAddress, IAmAliveTime = limit });

        await Table.CleanupDefunctSiloEntriesAsync(new DateTimeOffset(limit).ToOffset(TimeSpan.FromHours(5)));
        await Table.UpdateIAmAliveAsync(dead[0]);

        Assert.Equal([2, 3, 4, 5, 6, 7], (await Table.ReadAllAsync()).Members.Select(row => row.Item1.SiloAddress.Endpoint.Port).Order());
        Assert.Empty((await Table.ReadRowAsync(dead[0].SiloAddress)).Members);
        Assert.Empty((await Test.KeysAsync()).Where(key => key.EndsWith(":1@7", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task Services_and_clusters_have_separate_tables_and_deleting_one_leaves_the_others()
    {
        (string Service, string Cluster)[] others = [("shop", "blue/silos"), ("shop", "blue2"), ("shop/members/blue", "blue"), ("bank", "blue")];
        IMembershipTable[] tables = [.. others.Select(ids => Silo(ids.Service, ids.Cluster).GetRequiredService<IMembershipTable>())];
        await InsertAsync(Entry(1));
        foreach (IMembershipTable table in tables)
            Assert.True(await table.InsertRowAsync(Entry(1), (await table.ReadAllAsync()).Version.Next()));

        await tables[1].DeleteMembershipTableEntriesAsync("blue");

        Assert.Empty((await Table.ReadAllAsync()).Members);
        await Assert.AllAsync(tables, async table => Assert.Single((await table.ReadAllAsync()).Members));
    }

    [Fact]
    public async Task The_gateway_list_has_the_active_silos_with_a_gateway_port()
    {
        MembershipEntry hidden = Entry(2);
        hidden.ProxyPort = 0;
        IGatewayListProvider gateways = Silo().GetRequiredService<IGatewayListProvider>();
        await gateways.InitializeGatewayListProviderAsync();

        await InsertAsync(Entry(1), hidden, Entry(3, SiloStatus.Joining), Entry(4, SiloStatus.ShuttingDown), Entry(5, SiloStatus.Dead));

        Assert.Equal([new Uri("gwy.tcp://127.0.0.1:30001/7")], await gateways.GetGatewaysAsync());
    }

    [Fact]
    public async Task The_table_uses_format_1_and_reports_foreign_values_with_their_keys()
    {
        MembershipEntry entry = Entry(1);
        entry.AddSuspector(Entry(2).SiloAddress, Noon);
        await InsertAsync(entry);
        await Table.UpdateIAmAliveAsync(entry);

        string[] expected =
        [
            "orleans/shop/members/blue/heartbeats/127.0.0.1:1@7 \"2030-01-01T12:00:00Z\"",
            """orleans/shop/members/blue/silos/127.0.0.1:1@7 {"address":"127.0.0.1:1@7","status":3,"proxyPort":30001,"hostName":"host","""
                + "\"siloName\":\"silo\",\"roleName\":null,\"updateZone\":0,\"faultZone\":0,\"startTime\":\"2030-01-01T12:00:00Z\","
                + "\"aliveTime\":\"2030-01-01T12:00:00Z\",\"votes\":[{\"address\":\"127.0.0.1:2@7\",\"time\":\"2030-01-01T12:00:00Z\"}]}",
            "orleans/shop/members/blue/version 1",
        ];
        Assert.Equal(expected, await Test.Member.EnumerateAsync(KeyRange.All).Select(pair => $"{pair.KeyText} {pair.ValueText}").ToArrayAsync());
        await Test.Member.PutAsync("orleans/shop/members/blue/silos/x", "{}");
        Assert.Contains("blue/silos/x", (await Assert.ThrowsAsync<OrleansException>(() => Table.ReadAllAsync())).Message, StringComparison.Ordinal);
    }

    private static MembershipEntry Entry(int port, SiloStatus status = SiloStatus.Active) => new()
    {
        SiloAddress = SiloAddress.New(IPAddress.Loopback, port, 7),
        Status = status,
        ProxyPort = 30_000 + port,
        HostName = "host",
        SiloName = "silo",
        StartTime = Noon,
        IAmAliveTime = Noon,
    };

    private async Task InsertAsync(params MembershipEntry[] entries)
    {
        foreach (MembershipEntry entry in entries)
            Assert.True(await Table.InsertRowAsync(entry, (await Table.ReadAllAsync()).Version.Next()));
    }

    public sealed class Embedded() : MembershipTests(isRemote: false);

    public sealed class Remote() : MembershipTests(isRemote: true);
}
