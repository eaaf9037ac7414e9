using System.Globalization;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Smoke;

/// <summary>Three members in this process, and a file that lists every write that they have ever acknowledged.</summary>
internal sealed class SmokeCluster
{
    private const int ValueBytes = 8 * 1024;

    // Emulated processors are slow.
    private static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(2);

    private static readonly Dictionary<NodeId, EndPoint> Addresses =
        Enumerable.Range(1, 3).ToDictionary(id => new NodeId(id), EndPoint (id) => new IPEndPoint(IPAddress.Loopback, 23830 + id));

    private static readonly TransferCounter Transfers = new();

    private readonly string _directory;
    private readonly string _run = Guid.NewGuid().ToString("N");
    private KeyValueStore[] _members = [];
    private int _written;

    private SmokeCluster(string directory) => _directory = directory;

    private string Ledger => Path.Combine(_directory, "acknowledged.txt");

    private string Backups => Path.Combine(_directory, "backups");

    public static async Task<SmokeCluster> OpenAsync(string directory)
    {
        Directory.CreateDirectory(directory);
        SmokeCluster cluster = new(directory);
        cluster._members = await Task.WhenAll(Addresses.Keys.Select(cluster.OpenMemberAsync));
        return cluster;
    }

    /// <summary>Checks that every member has every acknowledged write, and returns how many there are.</summary>
    public async Task<int> CheckAcknowledgedAsync()
    {
        int count = 0;
        foreach (KeyValueStore member in _members)
            count = await CheckAcknowledgedAsync(member);
        return count;
    }

    /// <summary>Empties a member's directory and writes more than the others keep in their logs, so that it needs a state transfer.</summary>
    public async Task ReplaceDiskAsync()
    {
        await UntilAllVoteAsync();
        NodeId member = _members[2].Status.NodeId;
        await _members[2].DisposeAsync();
        Directory.Delete(DirectoryOf(member), recursive: true);
        // The log is released in steps of 4 MiB.
        for (int i = 0; i < 24; i++)
        {
            await _members[0].PutAsync("filler", new byte[256 * 1024]);
            await WriteAsync();
        }

        _members[2] = await OpenMemberAsync(member);
        await UntilAsync(() => Transfers.Count > 0, "the emptied member has received a state transfer");
        await CheckAcknowledgedAsync(_members[2]);
        await UntilAllVoteAsync();
    }

    public async Task BackUpAndRestoreAsync()
    {
        long revision = await WriteAsync();
        await UntilAsync(() => _members[0].BackupStatus?.Revision >= revision, "the newest write is in a backup");
        KeyValueStoreOptions options = new() { DataDirectory = Path.Combine(_directory, "restored"), RequestTimeout = WaitLimit };
        RestorePoint.Find(new RestoreOptions { Folder = Backups }).Restore(options);
        await using (KeyValueStore restored = await KeyValueStore.OpenAsync(options))
            await CheckAcknowledgedAsync(restored);
        Directory.Delete(options.DataDirectory, recursive: true);
    }

    /// <summary>Returns while writes are in flight.</summary>
    public async Task StartWritingAsync()
    {
        int wanted = _written + 20;
        Task writing = Task.Run(async () =>
        {
            for (int i = 0; i < 10_000; i++)
                await WriteAsync();
        });
        await UntilAsync(() => Volatile.Read(ref _written) >= wanted || writing.IsCompleted, "writes are acknowledged");
        if (writing.IsCompleted)
            await writing;
    }

    private static string ValueOf(string key) => string.Concat(Enumerable.Range(0, ValueBytes / 64).Select(part =>
        Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes($"{key} {part}")))));

    private static async Task UntilAsync(Func<bool> condition, string what)
    {
        using CancellationTokenSource deadline = new(WaitLimit);
        using PeriodicTimer timer = new(TimeSpan.FromMilliseconds(20), TimeProvider.System);
        while (!condition())
        {
            if (deadline.IsCancellationRequested)
                throw new TimeoutException($"Waited {WaitLimit} in vain until {what}.");
            await timer.WaitForNextTickAsync(CancellationToken.None);
        }
    }

    private async Task<int> CheckAcknowledgedAsync(KeyValueStore store)
    {
        // The kill may have cut the last line.
        string[] keys = File.Exists(Ledger) ? [.. File.ReadLines(Ledger).Where(line => line.EndsWith(';'))] : [];
        Dictionary<string, string> stored = await store.EnumerateAsync(KeyRange.All).ToDictionaryAsync(item => item.KeyText, item => item.ValueText);
        if (keys.FirstOrDefault(key => stored.GetValueOrDefault(key) != ValueOf(key)) is { } lost)
            throw new InvalidDataException($"The acknowledged write of {lost} is missing or changed.");
        return keys.Length;
    }

    private async Task<long> WriteAsync()
    {
        string key = string.Create(CultureInfo.InvariantCulture, $"{_run}/{_written};");
        long revision = (await _members[_written % 2].PutAsync(key, ValueOf(key))).Revision;
        await File.AppendAllTextAsync(Ledger, "\n" + key);
        Interlocked.Increment(ref _written);
        return revision;
    }

    private Task UntilAllVoteAsync() => UntilAsync(
        () => _members.All(store => store.Status.IsReady && store.Members.List().Count(member => member.Kind == MemberKind.Voter) == 3),
        "three members are ready and vote");

    private string DirectoryOf(NodeId member) => Path.Combine(_directory, $"member{member}");

    private Task<KeyValueStore> OpenMemberAsync(NodeId member) => KeyValueStore.OpenAsync(new KeyValueStoreOptions
    {
        DataDirectory = DirectoryOf(member),
        NodeId = member,
        Members = Addresses,
        Listen = (IPEndPoint)Addresses[member],
        RequestTimeout = WaitLimit,
        CheckpointBytes = 64 * 1024,
        LogSegmentBytes = 128 * 1024,
        LogBytesKeptMax = 128 * 1024,
        Backup = new BackupOptions { Folder = Backups, Interval = TimeSpan.FromMilliseconds(500) },
        LoggerFactory = Transfers,
    });
}
