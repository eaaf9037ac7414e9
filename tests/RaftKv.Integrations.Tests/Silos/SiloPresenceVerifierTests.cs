using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Messaging;

namespace RaftKv.Integrations.Tests.Silos;

/// <summary>Silos and clients trust the membership table only if its silos use the same store.</summary>
public abstract class SiloPresenceVerifierTests(bool isRemote) : ProviderTests(isRemote)
{
    // A test that waited for this long would time out.
    private static readonly TimeSpan Never = TimeSpan.FromHours(1);
    private static readonly TimeSpan Brief = TimeSpan.FromMilliseconds(20);

    [Fact]
    public async Task A_running_silo_answers_joining_silos_and_clients_before_its_next_periodic_heartbeat()
    {
        await JoinAsync(1, Never);
        await JoinAsync(2, Never);

        Assert.Equal([1, 2], await LivePortsAsync());
        Assert.Equal(2, (await (await ConnectAsync(Never)).GetGatewaysAsync()).Count);
    }

    [Fact]
    public async Task A_silo_of_an_earlier_release_answers_with_its_periodic_heartbeat()
    {
        IMembershipTable older = await InsertAsync(1);

        Task joining = JoinAsync(2, Never);
        await Until.True(async () => await Test.Member.GetAsync("orleans/shop/members/blue/roll-call") is not null, "the roll is called");
        await older.UpdateIAmAliveAsync(Entry(1));
        await joining;

        Assert.Equal([1, 2], await LivePortsAsync());
    }

    [Long]
    [Theory]
    [InlineData(StoreRecovery.RevisionBump)]
    [InlineData(100_000_000)]
    [InlineData(0)]
    public async Task A_copied_store_lists_no_original_gateways_and_declares_the_original_silos_dead(long revisionBump)
    {
        await InsertAsync(1);
        await InsertAsync(2);
        await Test.ReplaceAsync(await Test.CopyAsync(revisionBump));
        TimeSpan wait = revisionBump > 0 ? Never : Brief;

        IGatewayListProvider client = await ConnectAsync(wait);
        Assert.Empty(await client.GetGatewaysAsync());
        await JoinAsync(3, wait);

        Assert.Equal([3], await LivePortsAsync());
        Assert.Equal([new Uri("gwy.tcp://127.0.0.1:30003/7")], await client.GetGatewaysAsync());
    }

    [Fact]
    public async Task Silos_that_restart_at_their_old_addresses_do_not_wait_for_their_predecessors()
    {
        await InsertAsync(1, generation: 6);
        await InsertAsync(2, generation: 6);

        await Task.WhenAll(JoinAsync(1, Never), JoinAsync(2, Never));

        Assert.Equal([1, 2], await LivePortsAsync());
    }

    [Fact]
    public async Task A_client_without_write_permission_trusts_the_table()
    {
        await InsertAsync(1);
        RaftKvException denied = new("Denied.", WriteOutcome.NotApplied) { Error = RaftKvError.AccessDenied };
        Interposed readOnly = new(Test.Store) { Before = call => call == "Put" ? Task.FromException(denied) : Task.CompletedTask };

        Assert.Single(await (await ConnectAsync(Never, readOnly)).GetGatewaysAsync());
    }

    private static MembershipEntry Entry(int port, int generation = 7) => new()
    {
        SiloAddress = SiloAddress.New(IPAddress.Loopback, port, generation),
        Status = SiloStatus.Active,
        ProxyPort = 30_000 + port,
        HostName = "host",
        SiloName = "silo",
    };

    // Adds the row of a silo that does not answer roll calls.
    private async Task<IMembershipTable> InsertAsync(int port, int generation = 7)
    {
        IMembershipTable table = Silo().GetRequiredService<IMembershipTable>();
        await Until.True(async () => await table.InsertRowAsync(Entry(port, generation), (await table.ReadAllAsync()).Version.Next()), "it is added");
        return table;
    }

    private async Task JoinAsync(int port, TimeSpan wait)
    {
        IMembershipTable table = Silo(self: Entry(port).SiloAddress, wait: wait).GetRequiredService<IMembershipTable>();
        await table.InitializeMembershipTableAsync(true).WaitAsync(Until.WaitLimit);
        await InsertAsync(port);
    }

    private async Task<IGatewayListProvider> ConnectAsync(TimeSpan wait, IKeyValueStore? store = null)
    {
        IGatewayListProvider gateways = Silo(store: store, wait: wait).GetRequiredService<IGatewayListProvider>();
        await gateways.InitializeGatewayListProviderAsync().WaitAsync(Until.WaitLimit);
        return gateways;
    }

    private async Task<List<int>> LivePortsAsync() =>
    [
        .. (await Silo().GetRequiredService<IMembershipTable>().ReadAllAsync()).Members.Select(row => row.Item1)
            .Where(silo => silo.Status != SiloStatus.Dead).Select(silo => silo.SiloAddress.Endpoint.Port).Order(),
    ];

    public sealed class Embedded() : SiloPresenceVerifierTests(isRemote: false);

    public sealed class Remote() : SiloPresenceVerifierTests(isRemote: true);
}
