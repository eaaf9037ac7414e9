using System.Diagnostics.CodeAnalysis;
using System.Runtime.ExceptionServices;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using RaftKv.Hosting.Running;

namespace RaftKv.Hosting.Settings;

/// <summary>Tests settings by creating and discarding the options that the application binds to the configuration.</summary>
internal sealed class OptionsBindingValidator(
    IServiceCollection registrations, IServiceProvider services, StoreConfigurationProvider configuration, ILogger logger)
{
    private readonly Type[] _changeTokenSourceTypes =
    [
        .. registrations.Where(static service => !service.IsKeyedService).Select(static service => service.ServiceType)
            .Where(static type => type.IsConstructedGenericType && type.GetGenericTypeDefinition() == typeof(IOptionsChangeTokenSource<>)).Distinct(),
    ];

    private bool _hasLoggedDisposalFailure;

    /// <summary>All bound options, including those that the application has not requested yet.</summary>
    public IEnumerable<BoundOptions> ListOptions() =>
        _changeTokenSourceTypes.SelectMany(type => ListNames(type).Select(name => new BoundOptions(type, name))).Distinct();

    /// <summary>Returns why the options cannot be created from the settings, or null if they can.</summary>
    [UnconditionalSuppressMessage("AOT", "IL3050", Justification = "Options are classes, which share their generic code.")]
    [UnconditionalSuppressMessage("Trimming", "IL2055", Justification = "Whoever binds options keeps their constructor.")]
    public SettingsFailure? FindFailure(BoundOptions options, SettingValues settings, ConfigurationReads reads)
    {
        // A new scope creates fresh snapshots, and does not affect the options that the application uses.
        AsyncServiceScope scope = services.CreateAsyncScope();
        int threadId = Environment.CurrentManagedThreadId;
        SettingsFailure? conversionFailure = null;
        // In a collection, the binder catches its own exception and drops the element. Only this event shows that.
        AppDomain.CurrentDomain.FirstChanceException += OnThrown;
        try
        {
            // Native AOT may be unable to instantiate this type. That fails with any settings, so the failure is never attributed to a setting.
            Type type = typeof(IOptionsSnapshot<>).MakeGenericType(options.ChangeTokenSourceType.GenericTypeArguments);
            configuration.RunWithTrialSettings(
                settings, reads, () => ((IOptionsSnapshot<object>)scope.ServiceProvider.GetRequiredService(type)).Get(options.Name));
            return conversionFailure;
        }
        catch (OptionsValidationException failure)
        {
            return conversionFailure ?? new SettingsFailure(options, failure.Message, [.. failure.Failures]);
        }
        catch (Exception failure)
        {
            return conversionFailure ?? new SettingsFailure(options, failure.Message, [failure.Message]);
        }
        finally
        {
            AppDomain.CurrentDomain.FirstChanceException -= OnThrown;
            _ = DisposeInBackgroundAsync(scope, options);
        }

        // The binder throws right after it has read a value that it cannot convert, and quotes the name.
        void OnThrown(object? sender, FirstChanceExceptionEventArgs thrown)
        {
            if (Environment.CurrentManagedThreadId == threadId && thrown.Exception is InvalidOperationException { Message: var message }
                && reads.LastName is { } name && settings[name] is not null && message.Contains($"'{name}'", StringComparison.OrdinalIgnoreCase))
                conversionFailure ??= new SettingsFailure(options, message, [message], name);
        }
    }

    [UnconditionalSuppressMessage("AOT", "IL3050", Justification = "Options are classes, which share their generic code.")]
    private string?[] ListNames(Type sourceType)
    {
        try
        {
            return [.. services.GetServices(sourceType).OfType<IOptionsChangeTokenSource<object>>().Select(static source => source.Name)];
        }
        catch (Exception)
        {
            // The names are unknown, for example under Native AOT, so only the unnamed options can be tested.
            return [Options.DefaultName];
        }
    }

    // The application's services may dispose slowly or throw. Neither says anything about the settings.
    private async Task DisposeInBackgroundAsync(AsyncServiceScope scope, BoundOptions options)
    {
        try
        {
            await scope.DisposeAsync().ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            if (!Interlocked.Exchange(ref _hasLoggedDisposalFailure, true))
                HostingLog.OptionsDependencyNotDisposed(logger, options.ToString(), failure.GetType().Name);
        }
    }
}
