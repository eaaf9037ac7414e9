using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using RaftKv.Hosting;
using RaftKv.Node;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Tests.Support;

/// <summary>Web applications in one process whose members talk over their HTTP ports. They let nobody in, and limit all they can.</summary>
internal sealed class HttpCluster(HttpProtocols protocols = HttpProtocols.Http1AndHttp2, bool isHttps = false) : IAsyncDisposable
{
    public const string Secret = "a secret of all replicas";

    private readonly TemporaryFolder _folder = new();
    private readonly Dictionary<int, WebApplication> _running = [];

    public IReadOnlyList<IPEndPoint> Addresses { get; } = FreePorts.Pick(4);

    public LineLogger Log { get; } = new();

    /// <summary>Changes each application before it is built.</summary>
    public Action<int, WebApplicationBuilder>? Configure { get; init; }

    /// <summary>What each application answers, in place of letting nobody in.</summary>
    public Action<WebApplication>? Map { get; init; }

    public KeyValueStore this[int member] => _running[member].Services.GetRequiredService<KeyValueStore>();

    /// <summary>Starts two members, and a third that joins when they have released their logs, and gets the state.</summary>
    public async Task GrowAsync()
    {
        await StartInitialMembersAsync(2);
        await Until.True(
            async () =>
            {
                string value = RandomNumberGenerator.GetHexString(20_000);
                await Task.WhenAll(Enumerable.Range(0, 20).Select(i => this[1].PutAsync($"filler/{i}", value).AsTask()));
                return !Directory.EnumerateFiles(_folder.Path, "0000000000000000001.wal", SearchOption.AllDirectories).Any();
            },
            "the members release their logs");
        await StartAsync(3, options => (options.NodeId, options.JoinThrough, options.Address) = (3, $"{Addresses[0]}", $"{Addresses[2]}"));
        await UntilReportedAsync("Node 3, group 0 installed a snapshot");
        await UntilThreeVoteAsync();
    }

    public async Task StartInitialMembersAsync(int count)
    {
        foreach (int member in Enumerable.Range(1, count))
            await StartInitialMemberAsync(member, count);
    }

    public Task StartInitialMemberAsync(int member, int count)
    {
        string members = string.Join(',', Enumerable.Range(1, count).Select(id => $"{id}={Addresses[id - 1]}"));
        return StartAsync(member, options => (options.NodeId, options.Members) = (member, members));
    }

    public async Task StartAsync(int member, Action<RaftKvOptions> configure)
    {
        Requires.Tls();
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder(new WebApplicationOptions { ContentRootPath = _folder.Path });
        builder.Services.AddSingleton<ILoggerFactory>(Log);
        // Signals are for the runner of the tests.
        builder.Services.AddSingleton<IHostLifetime>(new NoSignals());
        builder.WebHost.ConfigureKestrel(kestrel => Listen(kestrel, Addresses[member - 1]));
        builder.AddRaftKv(options =>
        {
            options.DataDirectory = Path.Combine(_folder.Path, $"{member}");
            (options.SharedSecret, options.RequestTimeout) = (Secret, Until.WaitLimit);
            (options.CheckpointBytes, options.LogSegmentBytes, options.LogBytesKeptMax) = (64 * 1024, 64 * 1024, 0);
            // The last members have nobody to hand over to.
            options.StopTimeout = TimeSpan.FromSeconds(0.2);
            configure(options);
        }).UseHttpPort();
        if (Map is null)
        {
            builder.Configuration["AllowedHosts"] = "shop.example";
            builder.Services.AddAuthorizationBuilder().AddFallbackPolicy("users", static policy => policy.RequireAuthenticatedUser());
        }
        Configure?.Invoke(member, builder);
        WebApplication application = _running[member] = builder.Build();
        Map?.Invoke(application);
        await application.StartAsync();
        await this[member].StartAsync();
    }

    public async Task StopAsync(int member, CancellationToken timeout = default)
    {
        _running.Remove(member, out WebApplication? application);
        if (application!.Lifetime.ApplicationStarted.IsCancellationRequested)
            await application.StopEvenIfRemovedAsync(timeout);
        await application.DisposeAsync();
    }

    public Task UntilThreeVoteAsync() => Until.True(
        () => _running.Keys.All(id => this[id].Members.List().Count(member => member.Kind == MemberKind.Voter) == 3), "three vote");

    public bool Reported(string words) => Log.Lines.Any(line => line.Contains(words, StringComparison.Ordinal));

    public Task UntilReportedAsync(string words) => Until.True(() => Reported(words), $"the log says '{words}'");

    public async ValueTask DisposeAsync()
    {
        foreach (int member in _running.Keys.ToList())
            await StopAsync(member);
        _folder.Dispose();
    }

    private void Listen(KestrelServerOptions kestrel, IPEndPoint address)
    {
        kestrel.Limits.MaxRequestBodySize = 100;
        kestrel.Limits.MinRequestBodyDataRate = kestrel.Limits.MinResponseDataRate = new MinDataRate(1e12, TimeSpan.FromSeconds(1.001));
        kestrel.Listen(address, port =>
        {
            port.Protocols = protocols;
            if (!isHttps)
                return;
            using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
            using X509Certificate2 made = new CertificateRequest("CN=shop.example", key, HashAlgorithmName.SHA256)
                .CreateSelfSigned(DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch.AddYears(1000));
            port.UseHttps(X509CertificateLoader.LoadPkcs12(made.Export(X509ContentType.Pkcs12), null));
        });
    }

    internal sealed class NoSignals : IHostLifetime
    {
        public Task WaitForStartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
