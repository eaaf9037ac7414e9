using Microsoft.AspNetCore.DataProtection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Hosting;

namespace RaftKv.Released;

/// <summary>An application with default options that keeps in its store all that RaftKv.Hosting offers.</summary>
internal static class Application
{
    /// <summary>The entries of its cache, each with its name as its value.</summary>
    public static readonly string[] Cached = ["endless", "absolute", "sliding"];

    public static async Task<IHost> StartAsync(string contentRoot, string environment, TimeProvider? time = null)
    {
        HostApplicationBuilder builder = new(new HostApplicationBuilderSettings { ContentRootPath = contentRoot, DisableDefaults = true });
        builder.Environment.EnvironmentName = environment;
        if (time is not null)
            builder.Services.AddSingleton(time);
        builder.AddRaftKv(options => options.RequestTimeout = TimeSpan.FromMinutes(1))
            .AddDistributedCache()
            .AddLiveConfiguration(builder.Configuration);
        builder.Services.AddDataProtection().SetApplicationName(Layout.ClusterId).PersistKeysToRaftKv();
        IHost host = builder.Build();
        await host.StartAsync();
        return host;
    }

    public static IDataProtector Protector(IHost host) => host.Services.GetDataProtector("cookie");
}
