using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using RaftKv.Etcd.Tests.Support;
using RaftKv.Etcd.Users;

namespace RaftKv.Etcd.Tests.Security;

/// <summary>The API's port requires client certificates. Source: docs/reference/etcd.md, "Share the application's server".</summary>
public sealed class SharedServerWarningTests
{
    [Long]
    [Theory]
    [InlineData("Kestrel:Endpoints")]
    [InlineData("Listen")]
    [InlineData("PreferHostingUrls")]
    public async Task An_API_on_the_applications_port_logs_a_warning_whose_remedy_closes_that_port(string portSetBy)
    {
        (bool isStored, string? warning) = await PutAnonymouslyAsync(portSetBy, usesOwnServer: false);

        Assert.True(isStored);
        Assert.Contains("Replace ListenEtcd and MapEtcdApi with AddEtcdServer", warning, StringComparison.Ordinal);
        Assert.Equal((false, null), await PutAnonymouslyAsync(portSetBy, usesOwnServer: true));
    }

    [Fact]
    public async Task An_application_port_from_the_urls_setting_causes_no_warning() =>
        Assert.Equal((false, null), await PutAnonymouslyAsync("urls", usesOwnServer: false));

    private static async Task<(bool IsStored, string? Warning)> PutAnonymouslyAsync(string portSetBy, bool usesOwnServer)
    {
        using CertificateFolder files = new();
        using LineLogger log = new();
        await using KeyValueStore store = await KeyValueStore.OpenAsync(new() { DataDirectory = files["data"], RequestTimeout = Until.WaitLimit });
        IPEndPoint own = new(IPAddress.Loopback, TestServer.FreePort()), api = new(IPAddress.Loopback, TestServer.FreePort());
        EtcdTls tls = new() { CertificateFile = files["server.crt"], KeyFile = files["server.key"], TrustedRootsFile = files["ca.crt"] };
        WebApplicationBuilder builder = WebApplication.CreateBuilder(
            ["--environment=Production", $"--{(portSetBy == "Kestrel:Endpoints" ? "Kestrel:Endpoints:Own:Url" : "urls")}=http://{own}"]);
        builder.WebHost.PreferHostingUrls(portSetBy == "PreferHostingUrls");
        if (portSetBy == "Listen")
            builder.WebHost.ConfigureKestrel(kestrel => kestrel.Listen(own));
        builder.Services.AddSingleton<ILoggerFactory>(log).AddSingleton(store).AddEtcdApi();
        if (usesOwnServer)
            builder.Services.AddEtcdServer(api, tls);
        else
            builder.WebHost.ConfigureKestrel(kestrel => kestrel.ListenEtcd(api, tls));
        await using WebApplication app = builder.Build();
        if (!usesOwnServer)
            app.MapEtcdApi();
        await app.StartAsync();
        await app.Services.GetRequiredService<UnprotectedApiWarningService>().ExecuteTask!;

        using HttpClient http = new(new SocketsHttpHandler { UseProxy = false });
        using StringContent body = new("""{"key":"YQ=="}""");
        (await http.PostAsync(new Uri($"http://{own}/v3/kv/put"), body)).Dispose();
        await app.StopAsync();
        return (await store.GetAsync("a") is not null, log.Warnings.SingleOrDefault(static warning => warning.EventId == 109).Text);
    }
}
