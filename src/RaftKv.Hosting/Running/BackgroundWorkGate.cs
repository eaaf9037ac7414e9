using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using RaftKv.Coordination;

namespace RaftKv.Hosting.Running;

/// <summary>Decides whether this replica starts jobs, queue handlers and leader services.</summary>
/// <param name="IsSuspended">Whether a setting suspends them.</param>
/// <param name="Logger">The application's log.</param>
/// <param name="Stopping">Canceled when shutdown begins. The host stops its services only later, when the web server has drained.</param>
internal sealed record BackgroundWorkGate(bool IsSuspended, ILogger Logger, CancellationToken Stopping)
{
    private const string Setting = $"RaftKv:{nameof(RaftKvOptions.SuspendBackgroundWork)}";

    /// <exception cref="RaftKvException">The setting is invalid.</exception>
    public static BackgroundWorkGate Of(IServiceProvider provider, string? key) => new(
        IsConfigured(provider) || provider.GetService<IOptionsMonitor<RaftKvOptions>>() is { } options
            && provider.GetKeyedService<KeyValueStore>(key) is not null && options.Get(key).SuspendBackgroundWork,
        provider.GetService<ILogger<KeyValueStore>>() ?? NullLogger<KeyValueStore>.Instance,
        provider.GetService<IHostApplicationLifetime>()?.ApplicationStopping ?? default);

    /// <summary>Returns the gate for a service that receives only the store. It is always open if the application created the store itself.</summary>
    public static BackgroundWorkGate Of(IKeyValueStore store) =>
        StoreOwner.Find(store) is { } owner ? Of(owner.Services, owner.Key) : new BackgroundWorkGate(false, NullLogger.Instance, default);

    /// <summary>Returns whether the work may run, and logs if it may not.</summary>
    /// <param name="work">The subject of the log message, such as "The job report".</param>
    public bool Allows(string work)
    {
        if (IsSuspended)
            HostingLog.Suspended(Logger, work);
        return !IsSuspended;
    }

    // The top-level setting also covers clients and keyed stores, so that a restore drill cannot miss one.
    private static bool IsConfigured(IServiceProvider provider) => provider.GetService<IConfiguration>()?[Setting] is { Length: > 0 } text
        && (ValueText.ParseBool(text) ?? throw new RaftKvException(
            $"{Setting} is '{SecretText.Redact(text)}', but must be true or false.", WriteOutcome.NotApplied) { Error = RaftKvError.InvalidOptions });
}
