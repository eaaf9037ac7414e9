using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using RaftKv.WebConsole;

namespace RaftKv.Hosting.Tests.LiveSettings;

/// <summary>Where operators see refused settings.</summary>
public sealed class DiagnosisTests
{
    [Long]
    [Fact]
    public async Task Health_doctor_and_the_console_name_refused_keys_without_their_values()
    {
        await using OperatedApplication application = await OperatedApplication.StartAsync(
            static builder =>
            {
                builder.AddRaftKv().AddLiveConfiguration(builder.Configuration);
                builder.Services.AddSingleton(new ConfidentialPrefix("settings/Pool/Min")).AddHealthChecks().AddRaftKv();
                builder.Services.AddOptions<PoolOptions>().BindConfiguration("Pool");
            },
            static app => app.MapRaftKvConsole("/console").AllowAnonymous());
        foreach (string mark in (string[])["1", "2"])
        {
            await SettingsReplica.WriteAsync(application.Store, $"Pool/Min=hunter2,Pool/Max=hunter2,Mark={mark}");
            await Until.True(() => application.App.Configuration["Mark"] == mark, "the settings are there");
        }
        using HttpClient http = new(new SocketsHttpHandler { UseProxy = false });

        string doctor = (await application.RunToolAsync("doctor")).Output;
        string console = await http.GetStringAsync($"{application.App.Urls.Single()}/console/api/status");
        HealthCheckService checks = application.App.Services.GetRequiredService<HealthCheckService>();

        Assert.Matches("(?s)settings/Pool/Max.*settings/Pool/Min", doctor);
        Assert.Matches("settings/Pool/Max", console);
        HealthReportEntry health = (await checks.CheckHealthAsync()).Entries["raftkv-settings"];
        Assert.Equal(HealthStatus.Degraded, health.Status);
        Assert.Matches("settings/Pool/Max", health.Description);
        Assert.DoesNotMatch("Pool/Min", console + health.Description);
        Assert.DoesNotMatch("hunter2", doctor + console + health.Description);
        Assert.DoesNotMatch("Pool", await application.Store.Diagnostics.CollectAsync(withHashes: false));
        await Until.True(
            async () => (await checks.CheckHealthAsync(static check => check.Tags.Contains("ready"))).Status == HealthStatus.Healthy, "it is ready");
    }
}
