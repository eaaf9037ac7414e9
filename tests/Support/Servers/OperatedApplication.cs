using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Cli;
using RaftKv.Hosting;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Tests.Support;

/// <summary>A web application with one member, which <c>raftkv</c> can reach.</summary>
internal sealed class OperatedApplication : IAsyncDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly string _address = $"{FreePorts.Pick(1)[0]}";

    private OperatedApplication(Action<WebApplicationBuilder>? add)
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new() { ContentRootPath = _folder.Path });
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        builder.Services.AddRouting();
        builder.Configuration.AddInMemoryCollection(new Dictionary<string, string?>
        {
            ["RaftKv:Peers"] = _address,
            ["RaftKv:Listen"] = _address,
            ["RaftKv:Voters"] = "1",
            ["RaftKv:DataDirectory"] = Path.Combine(_folder.Path, "data", "raftkv-1"),
            ["RaftKv:SharedSecret"] = HttpCluster.Secret,
            ["RaftKv:RequestTimeout"] = "00:01:00",
            ["RaftKv:LogSegmentBytes"] = "65536",
        });
        builder.AddRaftKv();
        add?.Invoke(builder);
        App = builder.Build();
    }

    public WebApplication App { get; }

    public KeyValueStore Store => App.Services.GetRequiredService<KeyValueStore>();

    public static async Task<OperatedApplication> StartAsync(Action<WebApplicationBuilder>? add = null, Action<WebApplication>? map = null)
    {
        Requires.Tls();
        OperatedApplication application = new(add);
        map?.Invoke(application.App);
        await application.App.StartAsync();
        await Until.True(() => application.Store.Status.IsReady, "the member is ready");
        return application;
    }

    public string PathOf(string name) => Path.Combine(_folder.Path, name);

    public async Task<(int ExitCode, string Output, string Errors)> RunToolAsync(params string[] command)
    {
        using StringWriter output = new();
        using StringWriter errors = new();
        Dictionary<string, string> variables = new() { ["RAFTKV_PEERS"] = _address, ["RAFTKV_SECRET"] = HttpCluster.Secret };
        Surroundings surroundings = new(output, errors, variables, TestContext.Current.CancellationToken);
        return (await CommandLine.RunAsync("raftkv", command, surroundings), $"{output}", $"{errors}");
    }

    public async ValueTask DisposeAsync()
    {
        await App.StopEvenIfRemovedAsync();
        await App.DisposeAsync();
        _folder.Dispose();
    }
}
