namespace RaftKv.Etcd.Tests.Security;

/// <summary>Source: docs/operating/security.md, "Checklist for production".</summary>
[Long]
public sealed class OpenPortWarningTests
{
    [Fact]
    public async Task A_plain_client_port_beside_one_that_requires_certificates_logs_the_warning_with_its_event_ID()
    {
        using CertificateFolder files = new();
        string urls = $"https://127.0.0.1:{TestServer.FreePort()},http://127.0.0.1:{TestServer.FreePort()}";

        await using TestServer server = await TestServer.StartSecureAsync(files, $"--listen-client-urls={urls}");

        await server.ReportsAsync("\"event-id\":109");
    }
}
