using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Messaging;
using Orleans.Storage;
using RaftKv.Integrations.Tests.Support;

namespace RaftKv.Integrations.Tests.Silos;

/// <summary>Providers that the configuration selects, as Aspire does.</summary>
public sealed class ConfigurationTests
{
    [Fact]
    public async Task A_silo_and_a_client_find_the_providers_by_their_type_and_apply_their_settings()
    {
        await using TestStore test = await TestStore.StartAsync();
        string[] sections = ["Clustering", "Reminders", "GrainStorage:Default"];
        string[] settings = ["ProviderType=RaftKv", "ServiceKey=other", "KeyPrefix=grains/"];
        HostApplicationBuilder builder = Configure([.. sections.SelectMany(section => settings.Select(setting => $"{section}:{setting}"))]);
        builder.UseOrleans().Services.AddKeyedSingleton("other", test.Store);
        using IHost silo = builder.Build();
        builder = Configure("Clustering:ProviderType=RaftKv", "Clustering:StoreKey=other");
        builder.UseOrleansClient().Services.AddKeyedSingleton("other", test.Store);
        using IHost client = builder.Build();

        object[] providers =
        [
            silo.Services.GetRequiredService<IMembershipTable>(), silo.Services.GetRequiredService<IReminderTable>(),
            silo.Services.GetRequiredKeyedService<IGrainStorage>("Default"), client.Services.GetRequiredService<IGatewayListProvider>(),
        ];

        Assert.All(providers, provider => Assert.Equal(typeof(RaftKvProviderOptions).Assembly, provider.GetType().Assembly));
        Assert.Equal("grains/", silo.Services.GetRequiredService<IOptionsMonitor<RaftKvGrainStorageOptions>>().Get("Default").KeyPrefix);
    }

    [Theory]
    [InlineData("ConnectionString=x", "Orleans:Clustering:ConnectionString is not a setting")]
    [InlineData("StoreKey=b", "different values for StoreKey and ServiceKey")]
    public void A_setting_that_would_be_ignored_is_refused(string setting, string reason)
    {
        HostApplicationBuilder builder = Configure("Clustering:ProviderType=RaftKv", "Clustering:ServiceKey=a", $"Clustering:{setting}");

        Assert.Contains(reason, Assert.Throws<OrleansConfigurationException>(() => builder.UseOrleans()).Message, StringComparison.Ordinal);
    }

    private static HostApplicationBuilder Configure(params string[] settings)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddCommandLine([.. settings.Select(setting => $"Orleans:{setting}")]);
        return builder;
    }
}
