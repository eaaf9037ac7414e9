using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Amazon.Runtime;
using Amazon.S3;
using Azure.Core.Pipeline;
using Azure.Storage.Blobs;
using RaftKv.Backups;
using RaftKv.Backups.AzureBlobs;
using RaftKv.Backups.S3;

namespace RaftKv.Tests.Network.Buckets;

/// <summary>The error for a failed connection gives the cause, which the HTTP client leaves to inner exceptions.</summary>
public sealed class ConnectionErrorTests
{
    public static TheoryData<Service> Services => [Service.S3, Service.Azure];

    [Theory, MemberData(nameof(Services))]
    public async Task An_untrusted_certificate_is_reported_with_its_remedy_and_without_secrets(Service service)
    {
        Requires.Tls();
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        DateTimeOffset now = TimeProvider.System.GetUtcNow();
        using X509Certificate2 made =
            new CertificateRequest("CN=127.0.0.1", key, HashAlgorithmName.SHA256).CreateSelfSigned(now.AddDays(-1), now.AddDays(1));
        using X509Certificate2 certificate = X509CertificateLoader.LoadPkcs12(made.Export(X509ContentType.Pkcs12), null);

        Exception? failure = await ListAsync(service, async connection =>
        {
            await using SslStream tls = new(connection, leaveInnerStreamOpen: true);
            await tls.AuthenticateAsServerAsync(certificate);
        });

        Assert.Matches("the TLS handshake failed: .*UntrustedRoot.*ca-certificates", Assert.IsType<TargetRefusedException>(failure).Message);
        Assert.DoesNotMatch("SECRET|inner exception", failure.ToString());
    }

    [Theory, MemberData(nameof(Services))]
    public async Task A_service_without_TLS_is_reported_with_its_remedy(Service service)
    {
        Requires.Tls();

        Exception? failure = await ListAsync(service, static async connection => await connection.WriteAsync("HTTP/1.1 400 No\r\n\r\n"u8.ToArray()));

        Assert.Matches("the TLS handshake failed: .*Check the URL", Assert.IsType<TargetRefusedException>(failure).Message);
    }

    [Theory, MemberData(nameof(Services))]
    public async Task A_connection_that_ends_during_the_handshake_is_reported_with_its_cause_and_may_be_retried(Service service)
    {
        Requires.Tls();

        Exception? failure = await ListAsync(service, static connection =>
        {
            connection.Socket.Shutdown(SocketShutdown.Send);
            return Task.CompletedTask;
        });

        Assert.Contains("EOF", Assert.IsType<IOException>(failure).Message, StringComparison.Ordinal);
        Assert.DoesNotMatch("SECRET|inner exception", failure.ToString());
    }

    private static async Task<Exception?> ListAsync(Service service, Func<NetworkStream, Task> serve)
    {
        using TcpListener listener = new(IPAddress.Loopback, 0);
        listener.Start();
        using SocketsHttpHandler handler = new() { UseProxy = false };
        string url = $"https://{listener.LocalEndpoint}";
        using AmazonS3Client s3 = new(
            new BasicAWSCredentials("SECRET", Clients.Secret),
            new AmazonS3Config { ServiceURL = url, ForcePathStyle = true, MaxErrorRetry = 0, HttpClientFactory = new Clients.Factory(handler) });
        using HttpClientTransport transport = new(handler);
        BlobContainerClient azure = new(
            new Uri($"{url}/account/bucket?sig=SECRET"), new BlobClientOptions { Transport = transport, Retry = { MaxRetries = 0 } });
        Task listing =
            (service == Service.S3 ? S3BackupTarget.Create(s3, "bucket", "p") : AzureBlobBackupTarget.Create(azure, "p")).ListAsync(default);
        List<TcpClient> clients = [];
        // An SDK may reconnect although it makes no retries.
        for (Task<TcpClient> accepted; await Task.WhenAny(listing, accepted = listener.AcceptTcpClientAsync()) != listing;)
        {
            clients.Add(await accepted);
            // Whether the server's side fails too depends on the platform.
            await serve(clients[^1].GetStream()).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        clients.ForEach(static client => client.Dispose());
        return await Record.ExceptionAsync(() => listing);
    }
}
