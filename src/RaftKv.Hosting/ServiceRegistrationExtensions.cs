using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Coordination;
using RaftKv.Hosting.Running;

namespace RaftKv.Hosting;

/// <summary>Adds an application to the service registry.</summary>
public static class ServiceRegistrationExtensions
{
    /// <summary>Lists this replica as an instance of a service, from the end of startup until shutdown begins.</summary>
    /// <param name="builder">The store or client.</param>
    /// <param name="name">The service's name, as in <see cref="Services.ListAsync"/>.</param>
    /// <param name="getValue">Returns the value to publish, such as an address. It is called once, after the web server has started.</param>
    /// <param name="options">How long a crashed instance stays listed.</param>
    /// <remarks>The replica registers in the background, and waits while the cluster is unavailable. Failures are logged.</remarks>
    /// <exception cref="InvalidRequestException">An option is out of range.</exception>
    public static RaftKvBuilder AddServiceRegistration(
        this RaftKvBuilder builder, string name, Func<IServiceProvider, string> getValue, HoldOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentNullException.ThrowIfNull(getValue);
        HoldOptions holdOptions = options ?? HoldOptions.Default;
        CoordinationRules.ValidateOptions(holdOptions);
        builder.Services.AddSingleton<IHostedService>(provider =>
        {
            IKeyValueStore store = builder.GetStoreOrClient(provider);
            return new RegistrationLifetimeService(() => store.Services.RegisterInBackground(name, GetValue(provider), holdOptions.TimeToLive));
        });
        return builder;

        byte[] GetValue(IServiceProvider provider) => KeyRange.ToUtf8(
            getValue(provider) ?? throw new InvalidOperationException($"The value for the service '{name}' is null. Return a string from getValue."));
    }
}
