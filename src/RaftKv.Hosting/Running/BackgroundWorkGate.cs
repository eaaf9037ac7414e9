using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using RaftKv.Coordination;
using RaftKv.Hosting.Setup;

namespace RaftKv.Hosting.Running;

/// <summary>Decides whether this replica starts jobs, queue handlers, partitions and leader services.</summary>
/// <param name="IsSuspended">Whether a setting suspends them.</param>
/// <param name="Logger">The application's log.</param>
/// <param name="StoppingToken">Canceled when shutdown begins. The host stops its services only later, when the web server has drained.</param>
internal sealed record BackgroundWorkGate(bool IsSuspended, ILogger Logger, CancellationToken StoppingToken)
{
    private const string SuspendSettingName = nameof(RaftKvOptions.SuspendBackgroundWork);

    /// <exception cref="RaftKvException">The setting is invalid.</exception>
    public static BackgroundWorkGate Of(IServiceProvider provider, string? storeKey)
    {
        ValidateConfiguration(provider);
        return new(
            IsSuspendedInConfiguration(provider) || provider.GetService<IOptionsMonitor<RaftKvOptions>>() is { } options
                && provider.GetKeyedService<KeyValueStore>(storeKey) is not null && options.Get(storeKey).SuspendBackgroundWork,
            new GuardedLogger<KeyValueStore>(provider),
            provider.GetService<IHostApplicationLifetime>()?.ApplicationStopping ?? default);
    }

    /// <summary>Returns the gate for a service that receives only the store. No setting applies if the application created the store.</summary>
    public static BackgroundWorkGate Of(IKeyValueStore store) =>
        StoreServiceProviderBinding.Find(store) is { } binding
            ? Of(binding.Services, binding.ServiceKey)
            : new BackgroundWorkGate(false, NullLogger.Instance, default);

    /// <summary>Returns whether the work may run, and logs if it may not.</summary>
    /// <param name="workName">The subject of the log message, such as "The job report".</param>
    public bool AllowsWork(string workName)
    {
        if (DocumentGenerationDetector.IsGenerating)
            return false;
        if (IsSuspended)
            HostingLog.Suspended(Logger, workName);
        return !IsSuspended;
    }

    /// <summary>Reads the top-level setting. It also covers clients and keyed stores, so that a restore drill cannot miss one.</summary>
    public static bool IsSuspendedInConfiguration(IServiceProvider provider) =>
        FindSection(provider)?[SuspendSettingName] is { Length: > 0 } text && SettingValueParser.ParseBool(text) == true;

    private static IConfigurationSection? FindSection(IServiceProvider provider) => provider.GetService<IConfiguration>()?.GetSection("RaftKv");

    // Without a default store, nothing else checks this section, and a misspelling would let the work run.
    private static void ValidateConfiguration(IServiceProvider provider)
    {
        if (FindSection(provider) is not { } section)
            return;
        if (OptionsReader.FindMisspellingError(section, SuspendSettingName) is { } error)
            throw InvalidSetting(error);
        if (section[SuspendSettingName] is { Length: > 0 } text && SettingValueParser.ParseBool(text) is null)
            throw InvalidSetting($"{section.Path}:{SuspendSettingName} is '{SecretRedactor.Redact(text)}', but must be true or false.");
    }

    private static RaftKvException InvalidSetting(string message) => new(message, WriteOutcome.NotApplied) { Error = RaftKvError.InvalidOptions };
}
