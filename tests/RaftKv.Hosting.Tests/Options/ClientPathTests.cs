using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Client;
using RaftKv.Tests.Support;

namespace RaftKv.Hosting.Tests;

/// <summary>Relative paths in the settings of a hosted client.</summary>
public sealed class ClientPathTests
{
    [Theory]
    [InlineData("Client:TrustedCaFile=ca.pem Client:CertificateFile=own.pem Client:KeyFile=own.key")]
    [InlineData("Client:EndPoints=etcd://127.0.0.1?TrustedCaFile=ca.pem&CertificateFile=own.pem&KeyFile=own.key")]
    public async Task A_client_finds_its_certificate_files_in_the_content_root(string settings)
    {
        Requires.Tls();
        using TemporaryFolder folder = new();
        await using TestHost host = TestHost.Build(
            folder, settings.Split(' ').Select(pair => pair.Split('=', 2)).ToDictionary(pair => $"RaftKv:{pair[0]}", string? (pair) => pair[1]),
            static builder => builder.Services.AddRaftKvClient());
        Assert.Matches("TrustedCaFile", Assert.Throws<RaftKvException>(host.Services.GetRequiredService<RaftKvClient>).Message);
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using X509Certificate2 certificate = new CertificateRequest("CN=shop", key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch.AddYears(1000));

        await File.WriteAllTextAsync(Path.Combine(folder.Path, "ca.pem"), certificate.ExportCertificatePem());
        await File.WriteAllTextAsync(Path.Combine(folder.Path, "own.pem"), certificate.ExportCertificatePem());
        await File.WriteAllTextAsync(Path.Combine(folder.Path, "own.key"), key.ExportPkcs8PrivateKeyPem());

        Assert.Null(Record.Exception(host.Services.GetRequiredService<RaftKvClient>));
    }

    [Theory]
    [InlineData("127.0.0.1:1", true)]
    [InlineData("http://127.0.0.1:1", false)]
    [InlineData("https://127.0.0.1:1", false)]
    public async Task A_blank_CA_file_does_not_send_the_password_without_TLS(string endPoint, bool isRefused)
    {
        using TemporaryFolder folder = new();
        Dictionary<string, string?> settings = new()
        {
            ["RaftKv:Client:EndPoints"] = endPoint, ["RaftKv:Client:TrustedCaFile"] = "", ["RaftKv:Client:User"] = "app",
            ["RaftKv:Client:Password"] = "password",
        };
        await using TestHost host = TestHost.Build(folder, settings, static builder => builder.Services.AddRaftKvClient());

        Exception? error = Record.Exception(host.Services.GetRequiredService<RaftKvClient>);

        Assert.Equal(isRefused ? "RaftKv:Client:TrustedCaFile is empty" : null, error?.Message.Split(',')[0]);
    }
}
