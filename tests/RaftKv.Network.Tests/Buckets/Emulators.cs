using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Azure.Storage.Sas;

namespace RaftKv.Tests.Network.Buckets;

/// <summary>SeaweedFS and Azurite, started on demand in a network namespace that has only a loopback interface.</summary>
public sealed class Emulators : IDisposable
{
    public const string Bucket = "backups";

    private const string AzureHost = $"{Clients.Account}.blob.test";

    private readonly TemporaryFolder _folder = new();
    private readonly List<HostProcess> _processes = [];
    private readonly HashSet<Service> _started = [];

    // SeaweedFS names sockets in /tmp after its ports, which test runs on one machine share.
    private readonly int _firstPort = Random.Shared.Next(12_000, 19_000);
    private Namespaces? _inside;

    public string Folder => _folder.Path;

    /// <summary>Reaches the servers in the namespace.</summary>
    public HttpClient Http => field ??= new HttpClient(NewHandler());

    public int PortOf(Service service) => _firstPort + (int)service;

    /// <summary>The URL of a folder, with explicit keys or a shared access signature.</summary>
    public string Url(Service service, string prefix, string bucket = Bucket, bool isDenied = false)
    {
        if (service == Service.S3)
        {
            string secret = Uri.EscapeDataString(isDenied ? Clients.Secret + "x" : Clients.Secret);
            return $"s3://{Clients.Account}:{secret}@{bucket}/{prefix}?endpoint=http://127.0.0.1:{PortOf(service)}&region=us-east-1";
        }
        Uri signed = Clients.Azure(NewHandler(), PortOf(service), bucket).GenerateSasUri(
            isDenied ? BlobContainerSasPermissions.Add : BlobContainerSasPermissions.All, TimeProvider.System.GetUtcNow().AddDays(1));
        return $"http://{AzureHost}:{PortOf(service)}/{bucket}/{prefix}{signed.Query}";
    }

    public void Dispose()
    {
        _processes.ForEach(static process => process.Dispose());
        _inside?.Dispose();
        _folder.Dispose();
        if (!_started.Contains(Service.S3))
            return;
        // SeaweedFS leaves its sockets behind. Its gRPC ports are 10,000 above the others.
        foreach (int port in Enumerable.Range(_firstPort, 5).SelectMany(static port => (int[])[port, port + 10_000]))
            Array.ForEach(Directory.GetFiles("/tmp", $"seaweedfs-*-{port}.sock"), File.Delete);
    }

    /// <summary>Starts the service if necessary, and returns a target in it. Skips the test if the service is not installed.</summary>
    internal async Task<IBackupTarget> OpenAsync(Service service, string prefix, ConcurrentQueue<HttpResponseMessage>? responses = null)
    {
        if (!_started.Contains(service))
        {
            await (service == Service.S3 ? StartSeaweedAsync() : StartAzuriteAsync());
            _started.Add(service);
        }
        return Clients.Target(service, new Recorder(responses) { InnerHandler = NewHandler() }, Bucket, prefix, PortOf(service));
    }

    internal HostProcess Start(string program, params string[] arguments)
    {
        _inside ??= CreateNamespace();
        ProcessStartInfo start = new(program, arguments) { WorkingDirectory = Folder };
        foreach (string proxy in start.Environment.Keys.Where(static name => name.EndsWith("_proxy", StringComparison.OrdinalIgnoreCase)).ToArray())
            start.Environment.Remove(proxy);
        start.Environment["AZURITE_ACCOUNTS"] = $"{Clients.Account}:{Clients.Secret}";
        start.Environment["AZURE_STORAGE_CONNECTION_STRING"] =
            $"AccountName={Clients.Account};AccountKey={Clients.Secret};BlobEndpoint=http://127.0.0.1:{PortOf(Service.Azure)}/{Clients.Account}";
        _processes.Add(new HostProcess(Path.GetFileName(program), _inside.Enter(start)));
        return _processes[^1];
    }

    internal SocketsHttpHandler NewHandler() => new()
    {
        UseProxy = false,
        ConnectCallback = async (context, token) =>
        {
            Socket socket = _inside!.OpenSocket();
            try
            {
                socket.NoDelay = true;
                await socket.ConnectAsync(new IPEndPoint(IPAddress.Loopback.MapToIPv6(), context.DnsEndPoint.Port), token);
                return new NetworkStream(socket, ownsSocket: true);
            }
            catch
            {
                socket.Dispose();
                throw;
            }
        },
    };

    private Namespaces CreateNamespace()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux() && Environment.IsPrivilegedProcess, "Only root on Linux can make network namespaces.");
        Namespaces.Require("ip");
        Namespaces inside = Namespaces.Create();
        File.WriteAllText(Path.Combine(Folder, "hosts"), $"127.0.0.1 localhost {AzureHost}\n");
        inside.Run($"ip link set dev lo up\nmount -n --bind '{Folder}/hosts' /etc/hosts");
        return inside;
    }

    private async Task StartSeaweedAsync()
    {
        await File.WriteAllTextAsync(Path.Combine(Folder, "s3.json"), $$"""
            {"identities": [{"name": "test", "actions": ["Admin", "Read", "List", "Write"],
              "credentials": [{"accessKey": "{{Clients.Account}}", "secretKey": "{{Clients.Secret}}"}]}]}
            """);
        HostProcess weed = Start(
            Namespaces.Require("weed"), "server", $"-dir={_folder.Info.CreateSubdirectory("weed")}", "-ip=127.0.0.1", "-ip.bind=127.0.0.1",
            "-master.telemetry=false", "-master.peers=none", "-master.volumeSizeLimitMB=64", "-volume.max=50", "-volume.minFreeSpace=0",
            "-s3", "-s3.config=s3.json", "-s3.port.iceberg=0", $"-s3.port={PortOf(Service.S3)}", $"-master.port={_firstPort + 2}",
            $"-volume.port={_firstPort + 3}", $"-filer.port={_firstPort + 4}");
        await weed.ReportsAsync("Start Seaweed S3 API Server");
        using Amazon.S3.AmazonS3Client client = Clients.S3(NewHandler(), PortOf(Service.S3));
        await client.PutBucketAsync(Bucket);
        Task ProbeAsync() => client.PutObjectAsync(new() { BucketName = Bucket, Key = "probe", ContentBody = "1" });
        await Until.True(async () => await Record.ExceptionAsync(ProbeAsync) is null, "SeaweedFS has a volume");
    }

    private async Task StartAzuriteAsync()
    {
        await Start(
            Namespaces.Require("azurite-blob"), "--blobHost", "127.0.0.1", "--blobPort", $"{PortOf(Service.Azure)}", "--inMemoryPersistence",
            "--disableTelemetry", "--skipApiVersionCheck", "--silent").ReportsAsync("successfully listens");
        await Clients.Azure(NewHandler(), PortOf(Service.Azure), Bucket).CreateAsync();
    }

    private sealed class Recorder(ConcurrentQueue<HttpResponseMessage>? responses) : DelegatingHandler
    {
        protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
        {
            HttpResponseMessage response = await base.SendAsync(request, cancellationToken);
            responses?.Enqueue(response);
            return response;
        }
    }
}
