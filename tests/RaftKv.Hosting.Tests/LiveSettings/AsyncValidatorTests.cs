using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using static RaftKv.Hosting.Tests.LiveSettings.SettingsReplica;

namespace RaftKv.Hosting.Tests.LiveSettings;

/// <summary>Live settings beside options with asynchronous validators.</summary>
public sealed class AsyncValidatorTests
{
    private volatile bool _isServiceDown;

    [Theory]
    [InlineData("")]
    [InlineData("named")]
    public async Task The_options_keep_working_when_an_unrelated_setting_is_there_at_the_start_or_changes(string name)
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await WriteAsync(store, "Other=1");
        await using SettingsReplica replica = await StartAsync(store, builder => AddPool(builder, name));
        Assert.Equal(10, replica.Monitor<PoolOptions>().Get(name).Max);

        await replica.EditAsync("Other=2");

        Assert.Equal(10, replica.Monitor<PoolOptions>().Get(name).Max);
        Assert.Equal(HealthStatus.Healthy, await replica.CheckHealthAsync());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_valid_value_reaches_the_listeners_and_an_invalid_one_is_held_back(bool isClass)
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        Action<HostApplicationBuilder> add = isClass ? AddPoolWithValidatorClass : builder => AddPool(builder, Options.DefaultName);
        await using SettingsReplica running = await StartAsync(store, add);
        HashSet<int> heard = [];
        using IDisposable? listener = running.Monitor<PoolOptions>().OnChange(pool => heard.Add(pool.Max));

        await running.EditAsync("Max=20 Max=-5", "Pool/");
        await using SettingsReplica started = await StartAsync(store, add);

        foreach (SettingsReplica replica in (SettingsReplica[])[running, started])
        {
            Assert.Equal(20, replica.Monitor<PoolOptions>().CurrentValue.Max);
            Assert.Equal("Max=20", replica.Describe("Pool"));
            Assert.Matches("Pool/Max.*must be positive", Assert.Single(replica.Logged(84)));
            Assert.Equal(HealthStatus.Degraded, await replica.CheckHealthAsync());
        }
        Assert.Equal([20], heard);
    }

    [Fact]
    public async Task The_last_valid_options_stay_while_the_service_of_the_validator_is_down()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await WriteAsync(store, "Pool/Max=20");
        await using SettingsReplica replica = await StartAsync(store, builder => AddPool(builder, Options.DefaultName));

        _isServiceDown = true;
        await replica.EditAsync("Other=1");

        Assert.Equal(20, replica.Monitor<PoolOptions>().CurrentValue.Max);
        Assert.Matches("PoolOptions.*IOException", replica.Logged(755)[0]);
        _isServiceDown = false;
        await replica.EditAsync("Pool/Max=30");
        Assert.Equal(30, replica.Monitor<PoolOptions>().CurrentValue.Max);
        Assert.Equal(HealthStatus.Healthy, await replica.CheckHealthAsync());
    }

    [Fact]
    public async Task A_value_that_cannot_be_validated_is_not_published()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await WriteAsync(store, "Pool/Max=20");
        await using SettingsReplica replica = await StartAsync(store, builder => AddPool(builder, Options.DefaultName));

        _isServiceDown = true;
        await replica.EditAsync("Pool/Max=-5");
        _isServiceDown = false;
        await replica.EditAsync("Other=1");

        Assert.Equal(20, replica.Monitor<PoolOptions>().CurrentValue.Max);
        Assert.Equal("Max=20", replica.Describe("Pool"));
        Assert.Equal(HealthStatus.Degraded, await replica.CheckHealthAsync());
    }

    private static void AddPoolWithValidatorClass(HostApplicationBuilder builder) =>
        builder.Services.AddSingleton<IValidateOptions<PoolOptions>, PoolValidator>().AddOptions<PoolOptions>().BindConfiguration("Pool")
            .ValidateOnStart();

    private void AddPool(HostApplicationBuilder builder, string name) => builder.Services.AddOptions<PoolOptions>(name).BindConfiguration("Pool")
        .Validate(async (pool, _) =>
        {
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            return _isServiceDown ? throw new IOException("The service is down.") : pool.Max > 0;
        }, "Max must be positive.").ValidateOnStart();

    private sealed class PoolValidator : IAsyncValidateOptions<PoolOptions>
    {
        public ValidateOptionsResult Validate(string? name, PoolOptions options) => ValidateOptionsResult.Skip;

        public Task<ValidateOptionsResult> ValidateAsync(string? name, PoolOptions options, CancellationToken cancellationToken = default) =>
            Task.FromResult(options.Max > 0 ? ValidateOptionsResult.Success : ValidateOptionsResult.Fail("Max must be positive."));
    }
}
