using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using static RaftKv.Hosting.Tests.LiveSettings.SettingsReplica;

namespace RaftKv.Hosting.Tests.LiveSettings;

/// <summary>Sections that were deleted whole, although the options need them.</summary>
public sealed class DeletedSectionTests
{
    [Theory]
    [InlineData("Host,User", "")]
    [InlineData("User Host", "")]
    [InlineData("Host,User Port=1", "Port=1")]
    public async Task A_deleted_section_stays_on_a_running_replica_and_does_not_come_back_on_a_new_one(string edits, string expected)
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await WriteAsync(store, "Host=a User=b", "Smtp/");
        await Until.True(() => store.Status.IsReady, "the member is ready");
        await using SettingsReplica running = await StartAsync(store, AddSmtp);
        await running.EditAsync(edits, "Smtp/");

        await using SettingsReplica started = await StartAsync(store, AddSmtp);

        Assert.Equal(("a", expected), (running.Configuration["Smtp:Host"], started.Describe("Smtp")));
    }

    [Fact]
    public async Task A_validator_that_accepts_only_a_deleted_tenant_does_not_bring_it_back()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await WriteAsync(store, "gone/Plan=gold a/Plan=free gone/Plan", "App/Tenants/");

        await using SettingsReplica replica = await StartAsync(store, static builder => builder.Services.AddOptions<AppOptions>()
            .BindConfiguration("App").Validate(app => app.Tenants.Count > 0 && app.Tenants.Values.All(tenant => tenant.Plan == "gold")));

        Assert.Empty(replica.Describe("App:Tenants:gone"));
    }

    [Long]
    [Fact]
    public async Task A_member_that_starts_with_an_outdated_copy_drops_a_deleted_section_when_it_catches_up()
    {
        await using HttpCluster cluster = new();
        await cluster.StartInitialMembersAsync(3);
        await WriteAsync(cluster[3], "Smtp/Host=a");
        await cluster[3].GetAsync("settings/Smtp/Host");
        await cluster.StopAsync(3);
        await WriteAsync(cluster[1], "Smtp/Host");
        await cluster.StopAsync(1);
        await cluster.StopAsync(2);
        await cluster.StartInitialMemberAsync(3, 3);
        await using SettingsReplica replica = await StartAsync(cluster[3], AddSmtp);
        Assert.Equal("Host=a", replica.Describe("Smtp"));

        await cluster.StartInitialMemberAsync(1, 3);
        await cluster.StartInitialMemberAsync(2, 3);
        await replica.EditAsync("");

        Assert.Empty(replica.Describe("Smtp"));
    }

    private static void AddSmtp(HostApplicationBuilder builder) =>
        builder.Services.AddOptions<SmtpOptions>().BindConfiguration("Smtp").ValidateDataAnnotations();
}
