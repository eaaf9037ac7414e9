using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using RaftKv.Client.Settings;
using RaftKv.Coordination;

namespace RaftKv.Client;

/// <summary>Registers a client with dependency injection.</summary>
public static class ClientExtensions
{
    private const string SectionName = "RaftKv:Client";
    private const string ConnectionStringName = "RaftKv";

    // HostDefaults.ContentRootKey. The client does not depend on the hosting packages.
    private const string ContentRootKey = "contentRoot";

    /// <summary>
    /// Registers a client as <see cref="RaftKvClient"/> and <see cref="IKeyValueStore"/>. It is configured by the section <c>RaftKv:Client</c> or the
    /// connection string <c>RaftKv</c>.
    /// </summary>
    /// <param name="services">The application's services.</param>
    /// <param name="configure">Sets options in code. These override the configuration.</param>
    public static IServiceCollection AddRaftKvClient(this IServiceCollection services, Action<RaftKvClientOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        services.AddSingleton(provider =>
        {
            RaftKvClientOptions options = new() { LoggerFactory = provider.GetService<ILoggerFactory>() };
            if (provider.GetService<IConfiguration>() is { } configuration)
            {
                options.EndPoints = configuration.GetConnectionString(ConnectionStringName) ?? options.EndPoints;
                BindOptions(configuration, options);
            }
            configure?.Invoke(options);
            if (options is { User: null, Password: "" })
                options.Password = null;
            return new StoreServiceProviderBinding(provider, ServiceKey: null).BindTo(new RaftKvClient(WithHostPaths(options, provider)));
        });
        return services.AddSingleton<IKeyValueStore>(provider => provider.GetRequiredService<RaftKvClient>());
    }

    // A file in the working directory takes precedence, because existing applications rely on that.
    private static RaftKvClientOptions WithHostPaths(RaftKvClientOptions options, IServiceProvider provider)
    {
        // As in the host, a missing or relative content root starts at the application's folder.
        string contentRoot = Path.Combine(AppContext.BaseDirectory, provider.GetService<IConfiguration>()?[ContentRootKey] ?? "");
        RaftKvClientOptions resolved = ConnectionStringParser.ExpandConnectionString(options);
        resolved.TrustedCaFile = Resolve(resolved.TrustedCaFile);
        resolved.CertificateFile = Resolve(resolved.CertificateFile);
        resolved.KeyFile = Resolve(resolved.KeyFile);
        return resolved;

        string? Resolve(string? file) =>
            file is not null && !File.Exists(file) && Path.Combine(contentRoot, file) is var rooted && File.Exists(rooted) ? rooted : file;
    }

    private static void BindOptions(IConfiguration root, RaftKvClientOptions options)
    {
        foreach (IConfigurationSection setting in root.GetSection(SectionName).GetChildren())
        {
            if (ApplySettingOrGetError(setting, root, options) is { } error)
                throw new RaftKvException(error, WriteOutcome.NotApplied) { Error = RaftKvError.InvalidOptions };
        }
    }

    private static string? ApplySettingOrGetError(IConfigurationSection setting, IConfiguration root, RaftKvClientOptions options)
    {
        string? value = setting.Value;
        if (setting.Key.Equals(nameof(options.EndPoints), StringComparison.OrdinalIgnoreCase))
        {
            options.EndPoints = ListSettingReader.ReadCommaSeparated(setting, root, withKeys: false, out string? ambiguityError)
                ?? value ?? options.EndPoints;
            return ambiguityError;
        }
        if (setting.GetChildren().Any())
            return $"{setting.Path} is a section or an array, but must be a single value.";
        string[] tlsSettings = [nameof(options.TrustedCaFile), nameof(options.CertificateFile)];
        if (value is "" && tlsSettings.Contains(setting.Key, StringComparer.OrdinalIgnoreCase))
            options.BlankTlsSetting = setting.Path;
        // Templates write an empty value for a setting that is not used. A password may be empty.
        bool isPassword = setting.Key.Equals(nameof(options.Password), StringComparison.OrdinalIgnoreCase);
        if (value is null || (value.Length == 0 && !isPassword))
            return null;
        return ClientOptionBinder.SetOrGetError(options, setting.Key, value) is { } error ? $"{setting.Path} {error}" : null;
    }
}
