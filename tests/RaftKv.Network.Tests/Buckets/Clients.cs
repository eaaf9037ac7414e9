using System.Runtime.CompilerServices;
using Amazon.Runtime;
using Amazon.S3;
using Azure.Core.Pipeline;
using Azure.Storage;
using Azure.Storage.Blobs;
using RaftKv.Backups.AzureBlobs;
using RaftKv.Backups.S3;

namespace RaftKv.Tests.Network.Buckets;

public enum Service
{
    S3,
    Azure,
}

/// <summary>Clients of both SDKs with explicit keys. Every request goes to a handler of the test.</summary>
internal static class Clients
{
    public const string Account = "raftkv";

    /// <summary>Valid as Base64, and with characters that a URL must escape.</summary>
    public const string Secret = "SECRETsecret/SECRETsecret+SECRET";

    public static IBackupTarget Target(Service service, HttpMessageHandler handler, string bucket, string prefix, int port = 1) =>
        service == Service.S3
            ? S3BackupTarget.Create(S3(handler, port), bucket, prefix)
            : AzureBlobBackupTarget.Create(Azure(handler, port, bucket), prefix);

    public static AmazonS3Client S3(HttpMessageHandler handler, int port) => new(
        new BasicAWSCredentials(Account, Secret),
        new AmazonS3Config { ServiceURL = $"http://127.0.0.1:{port}", ForcePathStyle = true, HttpClientFactory = new Factory(handler) });

    public static BlobContainerClient Azure(HttpMessageHandler handler, int port, string container) => new(
        new Uri($"http://127.0.0.1:{port}/{Account}/{container}"),
        new StorageSharedKeyCredential(Account, Secret),
        new BlobClientOptions { Transport = new HttpClientTransport(handler), Retry = { Delay = TimeSpan.FromMilliseconds(1) } });

    // Also for the processes that the tests start.
    [ModuleInitializer]
    internal static void KeepToThisMachine()
    {
        string absent = Path.Combine(AppContext.BaseDirectory, "absent");
        Environment.SetEnvironmentVariable("AWS_EC2_METADATA_DISABLED", "true");
        Environment.SetEnvironmentVariable("AWS_CSM_ENABLED", "false");
        Environment.SetEnvironmentVariable("AWS_CONFIG_FILE", absent);
        Environment.SetEnvironmentVariable("AWS_SHARED_CREDENTIALS_FILE", absent);
        Environment.SetEnvironmentVariable("AZURE_TELEMETRY_DISABLED", "true");
        Environment.SetEnvironmentVariable("AZURE_STORAGE_CONNECTION_STRING", null);
    }

    public sealed class Factory(HttpMessageHandler handler) : HttpClientFactory
    {
        public override HttpClient CreateHttpClient(IClientConfig clientConfig) => new(handler, disposeHandler: false);

        public override bool UseSDKHttpClientCaching(IClientConfig clientConfig) => false;

        public override bool DisposeHttpClientsAfterUse(IClientConfig clientConfig) => false;
    }
}
