using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using RaftKv.Hosting;
using RaftKv.Integrations.Tests.Support;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Integrations.Tests.Silos;

/// <summary>Silos that start and stop, in this process.</summary>
[Long]
public sealed class SiloLifetimeTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task The_store_outlives_the_silo_in_any_registration_order_and_bounds_its_history(bool addsStoreFirst)
    {
        MemoryDirectory disk = new();
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        Action[] steps = [() => AddStore(builder, disk), () => AddSilo(builder)];
        Array.ForEach(addsStoreFirst ? steps : [steps[1], steps[0]], step => step());
        using (IHost host = builder.Build())
        {
            await host.StartAsync();
            await host.Services.GetRequiredService<IGrainFactory>().GetGrain<INoteGrain>("a").EditAsync("saved at shutdown");
            KeyValueStore running = host.Services.GetRequiredService<KeyValueStore>();
            await Until.True(async () => await running.Records.GetAsync("raftkv/bound-for-objects") is not null, "the history is bounded");
            await host.StopAsync();
        }

        await using KeyValueStore store = await TestStore.OpenAsync(disk);
        Assert.Contains("saved at shutdown", (await store.GetAsync("orleans/default/state/note/a/note"))!.ValueText, StringComparison.Ordinal);
        KeyValue row = await store.EnumerateAsync(KeyRange.Prefix("orleans/default/members/default/silos/")).SingleAsync();
        Assert.Contains($"\"status\":{(int)SiloStatus.Dead}", row.ValueText, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(StoreRecovery.RevisionBump)]
    [InlineData(0)]
    public async Task A_silo_on_a_copied_store_receives_no_calls_from_the_original_cluster(long revisionBump)
    {
        await using TestStore original = await TestStore.StartAsync();
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        AddSilo(builder).AddSingleton(original.Store);
        using IHost production = builder.Build();
        await production.StartAsync();
        await using KeyValueStore copy = await original.CopyAsync(revisionBump);
        builder = Host.CreateEmptyApplicationBuilder(null);
        AddSilo(builder).AddSingleton<IKeyValueStore>(copy).Configure<ClusterMembershipOptions>(options =>
            (options.IAmAliveTablePublishTimeout, options.ProbeTimeout) = (TimeSpan.FromMilliseconds(500), TimeSpan.FromMilliseconds(500)));
        using IHost drill = builder.Build();

        await drill.StartAsync();
        for (int index = 0; index < 30; index++)
            await production.Services.GetRequiredService<IGrainFactory>().GetGrain<INoteGrain>($"{index}").SaveAsync();

        KeyRange states = KeyRange.Prefix("orleans/default/state/");
        Assert.Equal((30, 0), (await original.Member.CountAsync(states), await copy.CountAsync(states)));
        Assert.All(
            [production, drill],
            host => Assert.Single(
                host.Services.GetRequiredService<IClusterMembershipService>().CurrentSnapshot.Members.Values,
                silo => silo.Status == SiloStatus.Active));
        await Task.WhenAll(drill.StopAsync(), production.StopAsync());
    }

    [Fact]
    public async Task Cleanup_leaves_no_key_of_a_stopped_silo()
    {
        await using TestStore test = await TestStore.StartAsync();
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        AddSilo(builder).AddSingleton(test.Store);
        using IHost host = builder.Build();
        await host.StartAsync();
        await host.StopAsync();
        SiloAddress silo = host.Services.GetRequiredService<ILocalSiloDetails>().SiloAddress;

        // As a silo of release dc9170f0 leaves it.
        await test.Store.PutAsync($"orleans/default/members/default/shutdowns/{silo.ToParsableString()}", "");

        await host.Services.GetRequiredService<IMembershipTable>().CleanupDefunctSiloEntriesAsync(DateTimeOffset.MaxValue);

        Assert.Equal(["orleans/default/members/default/version"], await test.KeysAsync());
    }

    [Fact]
    public async Task A_silo_waits_for_the_cluster_and_then_serves_an_Orleans_client_including_storage_errors()
    {
        await using TestStore test = await TestStore.StartAsync();
        Interposed store = new(test.Store);
        store.Before = call => store.Calls.Count <= 3 ? Interposed.NoLeader(call) : Task.CompletedTask;
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        AddSilo(builder).AddSingleton<IKeyValueStore>(store);
        using IHost silo = builder.Build();
        builder = Host.CreateEmptyApplicationBuilder(null);
        builder.UseOrleansClient(client => client.UseRaftKvClustering(options => options.StoreKey = "other"));
        builder.Services.AddKeyedSingleton("other", test.Store);
        using IHost client = builder.Build();

        await silo.StartAsync();
        await client.StartAsync();

        INoteGrain note = client.Services.GetRequiredService<IGrainFactory>().GetGrain<INoteGrain>("a");
        await note.EditAsync(new string('x', 1_600_000));
        Assert.Contains("RequestBytesMax", (await Assert.ThrowsAsync<OrleansException>(note.SaveAsync)).Message, StringComparison.Ordinal);
        await note.EditAsync("short");
        await note.SaveAsync();
        await client.StopAsync();
        await silo.StopAsync();
    }

    [Fact]
    public async Task The_slowest_of_three_silos_that_stop_together_still_saves_its_grains()
    {
        IReadOnlyList<IPEndPoint> peers = FreePorts.Pick(3);
        SlowService drain = new();
        IHost[] hosts = [.. peers.Select((address, index) => BuildMemberSilo(address, peers, index == 0 ? drain : null))];
        using IHost slow = hosts[0], second = hosts[1], third = hosts[2];
        await Task.WhenAll(hosts.Select(static host => host.StartAsync()));
        KeyValueStore store = slow.Services.GetRequiredService<KeyValueStore>();

        Array.ForEach(hosts, static host => host.Services.GetRequiredService<IHostApplicationLifetime>().StopApplication());
        Task stops = Task.WhenAll(hosts.Select(static host => Task.Run(() => host.StopAsync())));
        await Until.True(
            () => hosts[1..].All(static host => host.Services.GetRequiredService<Silo>().SiloTerminated.IsCompleted), "two silos have stopped");
        await slow.Services.GetRequiredService<IGrainFactory>().GetGrain<INoteGrain>("a").EditAsync("saved at shutdown");
        await slow.Services.GetRequiredService<Silo>().StopAsync(CancellationToken.None);

        Assert.Contains("saved at shutdown", (await store.GetAsync("orleans/default/state/note/a/note"))!.ValueText, StringComparison.Ordinal);
        drain.MayStop.SetResult();
        await stops.WaitAsync(Until.WaitLimit);
    }

    [Fact]
    public async Task A_silo_without_a_cluster_fails_with_the_reason_after_its_join_timeout()
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        IReadOnlyList<IPEndPoint> peers = FreePorts.Pick(3);
        AddStore(builder, new MemoryDirectory()).Services
            .Configure<RaftKvOptions>(options => (options.Peers, options.RequestTimeout) = (string.Join(',', peers), TimeSpan.FromMilliseconds(100)));
        AddSilo(builder).Configure<ClusterMembershipOptions>(options => options.MaxJoinAttemptTime = TimeSpan.FromMilliseconds(300));
        using IHost host = builder.Build();

        Exception failure = await Assert.ThrowsAnyAsync<Exception>(() => host.StartAsync());

        Assert.Contains("the RaftKv cluster was not available within 00:00:00.3", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_store_on_the_http_port_is_refused()
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        AddSilo(builder);
        AddStore(builder, new MemoryDirectory()).UseHttpPort().Services
            .Configure<RaftKvOptions>(options => (options.Peers, options.SharedSecret) = ($"{FreePorts.Pick(1)[0]}", "sixteen characters"));
        using IHost host = builder.Build();

        OrleansConfigurationException refusal = await Assert.ThrowsAsync<OrleansConfigurationException>(
            () => host.Services.GetRequiredService<IMembershipTable>().InitializeMembershipTableAsync(true));

        Assert.Contains("Remove UseHttpPort", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_silo_without_a_store_fails_with_advice_to_add_one()
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        AddSilo(builder);
        using IHost host = builder.Build();

        AggregateException refusals = await Assert.ThrowsAsync<AggregateException>(() => host.StartAsync());

        Assert.All(refusals.InnerExceptions, static refusal => Assert.Contains(
            "Call AddRaftKv or AddRaftKvClient", Assert.IsType<OptionsValidationException>(refusal).Message, StringComparison.Ordinal));
    }

    private static IHost BuildMemberSilo(IPEndPoint address, IReadOnlyList<IPEndPoint> peers, SlowService? drain)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        AddStore(builder, new MemoryDirectory()).Services
            .Configure<RaftKvOptions>(options => (options.Listen, options.Peers) = ($"{address}", string.Join(',', peers)))
            .Configure<HostOptions>(static host => host.ShutdownTimeout = TimeSpan.FromHours(1));
        AddSilo(builder);
        if (drain is not null)
            builder.Services.AddSingleton<IHostedService>(drain);
        return builder.Build();
    }

    private static RaftKvBuilder AddStore(HostApplicationBuilder builder, MemoryDirectory disk) =>
        builder.AddRaftKv(options => (options.Storage, options.RequestTimeout) = (disk, Until.WaitLimit));

    private static IServiceCollection AddSilo(HostApplicationBuilder builder)
    {
        IReadOnlyList<IPEndPoint> ports = FreePorts.Pick(2);
        return builder.UseOrleans(silo => silo.ConfigureEndpoints(IPAddress.Loopback, ports[0].Port, ports[1].Port)
            .UseRaftKvClustering().UseRaftKvReminderService().AddRaftKvGrainStorageAsDefault()).Services;
    }

    // Services stop in reverse order, so this one delays the shutdown of a silo that was added before it.
    private sealed class SlowService : IHostedService
    {
        public TaskCompletionSource MayStop { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => MayStop.Task.WaitAsync(cancellationToken);
    }
}
