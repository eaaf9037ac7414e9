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

    /// <summary>Creates the options from the settings, and returns everything that was thrown meanwhile.</summary>
    [UnconditionalSuppressMessage("AOT", "IL3050", Justification = "Options are classes, which share their generic code.")]
    [UnconditionalSuppressMessage("Trimming", "IL2055", Justification = "Whoever binds options keeps their constructor.")]
    public BindingAttempt Bind(BoundOptions options, SettingValues settings, ConfigurationReads reads)
    {
        // A new scope does not affect the options that the application uses.
        AsyncServiceScope scope = services.CreateAsyncScope();
        int threadId = Environment.CurrentManagedThreadId;
        BindingAttempt attempt = new();
        IAsyncValidatingOptionsFactory? factory = null;
        // In a collection, the binder catches every exception and drops the element. Only this event shows that.
        AppDomain.CurrentDomain.FirstChanceException += OnThrown;
        try
        {
            // Native AOT may be unable to instantiate this type. That fails with any settings, so the failure is never attributed to a setting.
            Type type = typeof(AsyncValidatingOptionsFactory<>).MakeGenericType(options.ChangeTokenSourceType.GenericTypeArguments);
            configuration.RunWithTrialSettings(settings, reads, () =>
            {
                factory = (IAsyncValidatingOptionsFactory)scope.ServiceProvider.GetRequiredService(type);
                factory.Create(options.Name ?? Options.DefaultName);
            });
        }
        catch (Exception failure)
        {
            attempt.Failure = failure;
            attempt.HasFailedAsynchronously = factory is { HasWaited: true };
        }
        finally
        {
            AppDomain.CurrentDomain.FirstChanceException -= OnThrown;
            _ = DisposeInBackgroundAsync(scope, options);
        }
        return attempt;

        void OnThrown(object? sender, FirstChanceExceptionEventArgs thrown)
        {
            if (Environment.CurrentManagedThreadId == threadId)
                attempt.RecordThrown(thrown.Exception, reads.LastName is { } name && settings[name] is not null ? name : null);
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
