using System.Net;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Storage.Disk;

namespace RaftKv.Cli.Tests.Doctor;

/// <summary>Stores as an application opens them, with a shared secret or certificates and no code for operators.</summary>
internal sealed class ExaminedApplication(int size) : IExaminedCluster
{
    private const string Secret = "what only members and operators know";

    private readonly TemporaryFolder _folder = new();
    private readonly IPEndPoint[] _addresses = [.. Enumerable.Range(0, size).Select(_ => new IPEndPoint(IPAddress.Loopback, TestServer.FreePort()))];
    private readonly KeyValueStore?[] _stores = new KeyValueStore?[size];
    private readonly ManualResetEventSlim _isOver = new();
    private readonly ThreadLocal<int> _flushes = new();
    private readonly List<IStorageDirectory> _opened = [];
    private CertificateFolder? _certificates;

    public string[] Flags => _certificates is { } files
        ? [$"--peers={_addresses[0]}", $"--cert={files["client.crt"]}", $"--key={files["client.key"]}", $"--cacert={files["ca.crt"]}"]
        : [$"--peers={_addresses[0]}", $"--secret={Secret}"];

    public async Task StartAsync(MemberSetup setup, params int[] members)
    {
        Requires.Tls();
        _certificates = setup.Certificates;
        await Task.WhenAll(members.Select(async member => _stores[member] = await KeyValueStore.OpenAsync(Options(member, setup))));
        await Until.True(() => members.All(member => _stores[member]!.Status.IsReady), "the members are ready");
    }

    public async Task StopAsync(int member)
    {
        if (_stores[member] is { } store)
            await store.DisposeAsync();
    }

    public Task<string> NameAsync(int member) => Task.FromResult($"{member + 1}");

    public async Task<bool> TryPutAsync(string key, int valueBytes)
    {
        try
        {
            await _stores[0]!.PutAsync(key, Incompressible.Text(valueBytes));
            return true;
        }
        catch (RaftKvException)
        {
            return false;
        }
    }

    public string DirectoryOf(int member) => Path.Combine(_folder.Path, $"{member}");

    public async ValueTask DisposeAsync()
    {
        _isOver.Set();
        await Task.WhenAll(Enumerable.Range(0, size).Select(StopAsync));
        _opened.ForEach(directory => directory.Dispose());
        _isOver.Dispose();
        _flushes.Dispose();
        _folder.Dispose();
    }

    private KeyValueStoreOptions Options(int member, MemberSetup setup) => new()
    {
        NodeId = new NodeId(member + 1),
        Members = _addresses.Index().ToDictionary(each => new NodeId(each.Index + 1), EndPoint (each) => each.Item),
        Listen = _addresses[member],
        DataDirectory = setup.FlushDelay > TimeSpan.Zero ? null : setup.Disk ?? DirectoryOf(member),
        Storage = setup.FlushDelay > TimeSpan.Zero ? OpenSlowly(member, setup) : null,
        SharedSecret = setup.Certificates is null ? Secret : null,
        Certificates = setup.Certificates is { } files
            ? new PemCertificateSource(files["peer.crt"], files["peer.key"], files["ca.crt"]) { AcceptsUnnamed = true, LookInterval = TimeSpan.Zero }
            : null,
        StoreBytesMax = setup.QuotaBytes + (setup.QuotaBytes / 7),
        HistoryBytesMax = 0,
        Backup = setup.BackupFolder is null ? null : new BackupOptions { Folder = setup.BackupFolder, Interval = TimeSpan.FromSeconds(1) },
        LogSegmentBytes = 4 << 20,
        StopTimeout = TimeSpan.FromSeconds(1),
    };

    private SlowDirectory OpenSlowly(int member, MemberSetup setup)
    {
        _opened.Add(OsDirectory.Open(DirectoryOf(member)));
        return new SlowDirectory(_opened[^1], () =>
        {
            if (++_flushes.Value > setup.QuickFlushes)
                _isOver.Wait(setup.FlushDelay);
        });
    }
}
