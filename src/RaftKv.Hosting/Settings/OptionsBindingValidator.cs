using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;

namespace RaftKv.Hosting.Settings;

/// <summary>
/// Tests the configuration by creating and discarding all options that the application binds to it, including those not yet requested.
/// </summary>
internal sealed class OptionsBindingValidator(IServiceCollection registrations, IServiceProvider services)
{
    private readonly Type[] _changeTokenSourceTypes =
    [
        .. registrations.Where(static service => !service.IsKeyedService).Select(static service => service.ServiceType)
            .Where(static type => type.IsConstructedGenericType && type.GetGenericTypeDefinition() == typeof(IOptionsChangeTokenSource<>)).Distinct(),
    ];

    /// <summary>Returns the options that cannot be created from the configuration that this thread sees, each with its exception.</summary>
    [UnconditionalSuppressMessage("AOT", "IL3050", Justification = "Options are classes, which share their generic code.")]
    [UnconditionalSuppressMessage("Trimming", "IL2055", Justification = "Whoever binds options keeps their constructor.")]
    public Dictionary<(Type Type, string? Name), Exception> FindFailures()
    {
        Dictionary<(Type, string?), Exception> failures = [];
        // A new scope creates fresh snapshots, and does not affect the options that the application uses.
        using IServiceScope scope = services.CreateScope();
        foreach (Type sourceType in _changeTokenSourceTypes)
        {
            // Native AOT may be unable to instantiate this type. That fails with any settings, so the failure is never attributed to a setting.
            RecordIfThrows(sourceType, null, () =>
            {
                Type type = typeof(IOptionsSnapshot<>).MakeGenericType(sourceType.GenericTypeArguments);
                IOptionsSnapshot<object> snapshot = (IOptionsSnapshot<object>)scope.ServiceProvider.GetRequiredService(type);
                foreach (IOptionsChangeTokenSource<object> tokenSource in services.GetServices(sourceType)
                    .OfType<IOptionsChangeTokenSource<object>>())
                    RecordIfThrows(sourceType, tokenSource.Name, () => snapshot.Get(tokenSource.Name));
            });
        }
        return failures;

        void RecordIfThrows(Type sourceType, string? name, Action create)
        {
            try
            {
                create();
            }
            catch (Exception failure)
            {
                failures[(sourceType, name)] = failure;
            }
        }
    }
}
