using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Text.RegularExpressions;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Integrations.Tests.Support;

/// <summary>An example of docs/using/integrations.md, built from the packages and run as three processes on loopback.</summary>
internal sealed class ExampleReplicas : IDisposable
{
    // Routes by which a test sees that a replica is ready, and stops it as a signal would.
    private const string Probe = """
        using Microsoft.AspNetCore.Diagnostics.HealthChecks;
        using RaftKv.Hosting;

        [assembly: HostingStartup(typeof(Probe))]

        public partial class Probe : IHostingStartup, IStartupFilter
        {
            public void Configure(IWebHostBuilder builder) =>
                builder.ConfigureServices(services => Add(services.AddSingleton<IStartupFilter>(this).AddHealthChecks().AddRaftKv().Services));

            public Action<IApplicationBuilder> Configure(Action<IApplicationBuilder> next) => app =>
            {
                app.UseHealthChecks("/ready", new HealthCheckOptions { Predicate = check => check.Tags.Contains("ready") });
                app.Map("/stop", one => one.Run(async _ => app.ApplicationServices.GetService<IHostApplicationLifetime>().StopApplication()));
                Map(app);
                next(app);
            };

            partial void Add(IServiceCollection services);

            partial void Map(IApplicationBuilder app);
        }
        """;

    private readonly TemporaryFolder _folder = new();
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false }) { Timeout = Until.WaitLimit };
    private readonly IReadOnlyList<IPEndPoint> _ports = FreePorts.Pick(12);
    private readonly Process?[] _processes = new Process?[3];
    private readonly ConcurrentQueue<string> _log = new();

    /// <param name="heading">The beginning of the heading above the example.</param>
    /// <param name="package">The RaftKv package that it uses.</param>
    /// <param name="source">A second source file.</param>
    public async Task BuildAsync(string heading, string package, string source = "")
    {
        string page = await File.ReadAllTextAsync(Path.Combine(PackageFeed.Root, "docs", "using", "integrations.md"));
        await PackageFeed.FillAsync(_folder.Path);
        string project = Directory.CreateDirectory(Path.Combine(_folder.Path, "Example")).FullName;
        File.WriteAllText(Path.Combine(project, "Program.cs"), Regex.Match(page, $"(?s)## {heading}.*?```csharp\n(.*?)```").Groups[1].Value);
        File.WriteAllText(Path.Combine(project, "Probe.cs"), Probe);
        File.WriteAllText(Path.Combine(project, "More.cs"), source);
        File.WriteAllText(Path.Combine(project, "Example.csproj"), $"""
            <Project Sdk="Microsoft.NET.Sdk.Web">
              <PropertyGroup>
                <RollForward>Major</RollForward>
                <TargetFramework>net11.0</TargetFramework>
                <ImplicitUsings>enable</ImplicitUsings>
                <InvariantGlobalization>true</InvariantGlobalization>
                <NuGetAudit>false</NuGetAudit>
                <TieredPGO>false</TieredPGO>
              </PropertyGroup>
              <ItemGroup><PackageReference Include="{package}" Version="{await PackageFeed.VersionAsync()}" /></ItemGroup>
            </Project>
            """);
        await PackageFeed.RunAsync("dotnet", ["build", "--output", Path.Combine(_folder.Path, "bin")], project);
    }

    /// <summary>Starts replicas, and waits until they are ready.</summary>
    public async Task StartAsync(params int[] replicas)
    {
        Array.ForEach(replicas, Launch);
        using PeriodicTimer timer = new(TimeSpan.FromMilliseconds(100), TimeProvider.System);
        foreach (int replica in replicas)
        {
            await Until.True(
                async () =>
                {
                    Assert.False(_processes[replica]!.HasExited, $"Replica {replica} has exited.");
                    return await timer.WaitForNextTickAsync() && await SendAsync(replica, HttpMethod.Get, "ready") is not null;
                },
                $"replica {replica} is ready");
        }
    }

    public async Task StopAsync(params int[] replicas)
    {
        await Task.WhenAll(replicas.Select(replica => SendAsync(replica, HttpMethod.Post, "stop")));
        foreach (int replica in replicas)
        {
            await _processes[replica]!.WaitForExitAsync().WaitAsync(Until.WaitLimit);
            Assert.Equal(0, _processes[replica]!.ExitCode);
        }
    }

    public void Kill(int replica)
    {
        _processes[replica]?.Kill();
        _processes[replica]?.WaitForExit();
    }

    /// <summary>Returns the response's text, or null if the request failed.</summary>
    public async Task<string?> SendAsync(int replica, HttpMethod method, string path)
    {
        try
        {
            using HttpRequestMessage request = new(method, $"http://{_ports[3 + replica]}/{path}");
            using HttpResponseMessage response = await _http.SendAsync(request);
            return response.IsSuccessStatusCode ? await response.Content.ReadAsStringAsync() : null;
        }
        catch (HttpRequestException)
        {
            return null;
        }
    }

    public void Dispose()
    {
        for (int replica = 0; replica < _processes.Length; replica++)
        {
            Kill(replica);
            _processes[replica]?.Dispose();
        }
        TestContext.Current.TestOutputHelper?.WriteLine(string.Join('\n', _log.TakeLast(200)));
        _http.Dispose();
        _folder.Dispose();
    }

    private void Launch(int replica)
    {
        string[] arguments =
        [
            Path.Combine("bin", "Example.dll"), $"--urls=http://{_ports[3 + replica]}", "--Logging:LogLevel:Default=Warning",
            "--Logging:Console:FormatterName=simple", "--Logging:Console:FormatterOptions:SingleLine=true",
            $"--RaftKv:Peers={string.Join(',', _ports.Take(3))}", $"--RaftKv:Listen={_ports[replica]}",
            $"--RaftKv:DataDirectory={Path.Combine(_folder.Path, $"data-{replica}")}",
            $"--Orleans:Name=silo-{replica}", "--Orleans:Endpoints:AdvertisedIPAddress=127.0.0.1",
            $"--Orleans:Endpoints:SiloPort={_ports[6 + replica].Port}", $"--Orleans:Endpoints:GatewayPort={_ports[9 + replica].Port}",
        ];
        _processes[replica]?.Dispose();
        ProcessStartInfo start =
            new("dotnet", arguments) { WorkingDirectory = _folder.Path, RedirectStandardOutput = true, RedirectStandardError = true };
        Process process = _processes[replica] = Process.Start(start)!;
        DataReceivedEventHandler log = (_, line) =>
            _log.Enqueue($"{DateTime.UtcNow:mm:ss.f} {replica}: {line.Data?[..Math.Min(line.Data.Length, 300)]}");
        process.OutputDataReceived += log;
        process.ErrorDataReceived += log;
        process.BeginOutputReadLine();
        process.BeginErrorReadLine();
    }
}
