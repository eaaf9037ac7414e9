using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Providers;
using Orleans.Runtime;
using Orleans.Storage;

[assembly: RegisterProvider("RaftKv", "Clustering", "Silo", typeof(ClusteringProviderBuilder))]
[assembly: RegisterProvider("RaftKv", "Clustering", "Client", typeof(ClusteringProviderBuilder))]
[assembly: RegisterProvider("RaftKv", "Reminders", "Silo", typeof(RemindersProviderBuilder))]
[assembly: RegisterProvider("RaftKv", "GrainStorage", "Silo", typeof(GrainStorageProviderBuilder))]

namespace Orleans.Hosting;

/// <summary>Reads the options of a provider that the configuration selects with <c>ProviderType=RaftKv</c>.</summary>
internal static class ProviderOptionsReader
{
    // Aspire and the providers of Orleans use this name for the service key of a client.
    private const string ServiceKeySettingName = "ServiceKey";

    public static Action<RaftKvProviderOptions> ReadOptions(IConfigurationSection section, params string[] additionalSettingNames)
    {
        const string StoreKey = nameof(RaftKvProviderOptions.StoreKey), KeyPrefix = nameof(RaftKvProviderOptions.KeyPrefix);
        string[] knownSettings = ["ProviderType", ServiceKeySettingName, StoreKey, KeyPrefix, .. additionalSettingNames];
        if (section.GetChildren().FirstOrDefault(
            setting => !knownSettings.Contains(setting.Key, StringComparer.OrdinalIgnoreCase)) is { } unknownSetting)
        {
            throw new OrleansConfigurationException(
                $"{unknownSetting.Path} is not a setting of the RaftKv provider. Its settings are {string.Join(", ", knownSettings)}. "
                + "Configure the store itself with AddRaftKv or AddRaftKvClient.");
        }
        string[] storeKeys =
            [.. new[] { section[StoreKey], section[ServiceKeySettingName] }.OfType<string>().Where(static key => key.Length > 0).Distinct()];
        if (storeKeys.Length > 1)
            throw new OrleansConfigurationException(
                $"{section.Path} has different values for {StoreKey} and {ServiceKeySettingName}. Set only one of them.");
        return options =>
            (options.StoreKey, options.KeyPrefix) = (storeKeys.FirstOrDefault() ?? options.StoreKey, section[KeyPrefix] ?? options.KeyPrefix);
    }
}

internal sealed class ClusteringProviderBuilder : IProviderBuilder<ISiloBuilder>, IProviderBuilder<IClientBuilder>
{
    public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection) =>
        builder.UseRaftKvClustering(ProviderOptionsReader.ReadOptions(configurationSection));

    public void Configure(IClientBuilder builder, string? name, IConfigurationSection configurationSection) =>
        builder.UseRaftKvClustering(ProviderOptionsReader.ReadOptions(configurationSection));
}

internal sealed class RemindersProviderBuilder : IProviderBuilder<ISiloBuilder>
{
    public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection) =>
        builder.UseRaftKvReminderService(ProviderOptionsReader.ReadOptions(configurationSection));
}

internal sealed class GrainStorageProviderBuilder : IProviderBuilder<ISiloBuilder>
{
    private const string SerializerKeySettingName = "SerializerKey";

    public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection)
    {
        builder.AddRaftKvGrainStorage(name!, ProviderOptionsReader.ReadOptions(configurationSection, SerializerKeySettingName));
        if (configurationSection[SerializerKeySettingName] is { Length: > 0 } key)
        {
            builder.Services.AddOptions<RaftKvGrainStorageOptions>(name).Configure<IServiceProvider>(
                (options, services) => options.GrainStorageSerializer = services.GetRequiredKeyedService<IGrainStorageSerializer>(key));
        }
    }
}
