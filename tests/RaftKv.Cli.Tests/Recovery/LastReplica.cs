using System.Net;
using System.Text;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;
using RaftKv.Transactions;

namespace RaftKv.Cli.Tests.Recovery;

/// <summary>
/// One of three replicas with Peers, whose last writes are only in its log. The writes include conditions, leases and a counter. The cluster runs
/// once, and each test gets a fresh copy of the files.
/// </summary>
public sealed class LastReplica : IDisposable
{
    public const long LockLease = 0x0A0B0C0D0E0F;
    public const long DataLease = 0x1A1B1C1D1E1F;
    public const string LockKey = "lock/a0b0c0d0e0f";

    private readonly TemporaryFolder _folder = new();
    private readonly IPEndPoint[] _addresses = [.. Enumerable.Range(0, 3).Select(_ => new IPEndPoint(IPAddress.Loopback, TestServer.FreePort()))];
    private readonly KeyValueStore?[] _stores = new KeyValueStore?[3];
    private readonly Dictionary<Stage, (FolderImage Files, long Revision)> _stages = [];
    private Task? _run;

    /// <summary>When the other disks are lost.</summary>
    public enum Stage
    {
        /// <summary>The store has no checkpoint yet.</summary>
        Young,

        /// <summary>The store has a checkpoint, and the log still begins at its first entry.</summary>
        WholeLog,

        /// <summary>The replica has repaired its store, and has kept the damaged one. An earlier erasure has shortened the log.</summary>
        Repaired,

        /// <summary>A second erasure has removed the key "secret". The log begins shortly before the checkpoint.</summary>
        Erased,
    }

    public string Data => At("data");

    /// <summary>The keys at each revision, as the cluster served them.</summary>
    internal Dictionary<long, string[]> States { get; } = new() { [1] = [] };

    /// <summary>The revision of the checkpoint in the last stage.</summary>
    public long CheckpointRevision { get; private set; }

    /// <summary>The revision of the last write that the current files have.</summary>
    public long StoredRevision { get; private set; }

    public string At(string name, int replica = 0) => Path.GetFullPath(Path.Combine(_folder.Path, $"{replica}", name));

    public static string ValueOf(string name) => $"<{name}>{Convert.ToHexString(System.Security.Cryptography.SHA256.HashData(Bytes(name)))}";

    public static byte[] Bytes(string text) => Encoding.ASCII.GetBytes(text);

    public static async Task<string[]> ReadAsync(KeyValueStore store, long revision = 0) =>
    [
        .. (await store.RangeAsync(KeyRange.All, new RangeOptions { Revision = revision })).Items
            .Select(static pair => $"{pair.KeyText}={Convert.ToBase64String(pair.Value.Span)} {pair.ModRevision} {pair.Lease}"),
    ];

    public async Task ResetAsync(Stage stage = Stage.Erased)
    {
        await (_run ??= RunClusterAsync());
        _stages[stage].Files.PutBack();
        StoredRevision = _stages[stage].Revision;
    }

    public KeyValueStoreOptions Options(string cluster = "old", int replica = 0) => new()
    {
        DataDirectory = At("data", replica), ClusterId = cluster, Peers = string.Join(',', _addresses.AsEnumerable()), Listen = _addresses[replica],
        LogSegmentBytes = 64 * 1024, RequestTimeout = Until.WaitLimit, StopTimeout = TimeSpan.FromSeconds(1),
    };

    /// <summary>Starts the replica as a supervisor would. It refuses, or waits for its peers.</summary>
    public async Task StartAsync(int count)
    {
        for (int start = 0; start < count; start++)
        {
            await Outcome.OfAsync(async () =>
            {
                await (await KeyValueStore.OpenAsync(Options())).DisposeAsync();
                return new Outcome(Outcome.WaitsForPeers);
            });
        }
    }

    /// <summary>Flips a bit in each occurrence of some bytes in a folder of the data directory.</summary>
    public void Damage(string folder, byte[] marker)
    {
        int count = 0;
        foreach (string file in Directory.GetFiles(Path.Combine(Data, folder)))
        {
            byte[] bytes = File.ReadAllBytes(file);
            for (int offset = 0; bytes.AsSpan(offset).IndexOf(marker) is >= 0 and var found; offset += found + 1, count++)
                bytes[offset + found] ^= 1;
            File.WriteAllBytes(file, bytes);
        }
        Assert.NotEqual(0, count);
    }

    public (string Segment, int Offset) FindInLog(byte[] marker) => Directory.GetFiles(At("data/wal"))
        .Select(path => (path, Offset: File.ReadAllBytes(path).AsSpan().IndexOf(marker))).Single(static found => found.Offset >= 0);

    /// <summary>Damages the header of the record that contains some bytes, so that its term is lost too.</summary>
    public void DamageHeaderOf(byte[] marker)
    {
        (string segment, int offset) = FindInLog(marker);
        using IStorageDirectory folder = OsDirectory.Open(At("data/wal"));
        byte[] bytes = File.ReadAllBytes(segment);
        bytes[WalInspector.Records(folder, Path.GetFileName(segment)).Last(record => record.Offset < offset).Offset] ^= 1;
        File.WriteAllBytes(segment, bytes);
    }

    // The name of a lease's blob is the kind 1 and the ID.
    public void DamageLeasePage() => Damage("store", [1, 0, 0, 0x0A, 0x0B, 0x0C, 0x0D, 0x0E, 0x0F]);

    public void Dispose() => _folder.Dispose();

    private KeyValueStore Store => _stores[0]!;

    private async Task RunClusterAsync()
    {
        try
        {
            await Task.WhenAll(Enumerable.Range(0, 3).Select(async i => _stores[i] = await KeyValueStore.OpenAsync(Options(replica: i))));
            await Until.True(() => _stores.All(static store => store!.Status.IsReady), "the replicas are ready");
            byte[] checkpoint = await ReadCheckpointAsync();
            await Store.Leases.GrantAsync(TimeSpan.FromHours(1), LockLease);
            await Store.Leases.GrantAsync(TimeSpan.FromHours(1), DataLease);
            (string, long)[] leases = [(LockKey, LockLease), ("holder", LockLease), ("leased", DataLease), ("secret", 0)];
            foreach ((string key, long lease) in leases)
                await Store.PutAsync(key, ValueOf(key), new PutOptions { Lease = lease });
            await Task.WhenAll(Enumerable.Range(0, 300).Select(i => Store.PutAsync($"key/{i:d3}", ValueOf($"first {i}")).AsTask()));
            checkpoint = await SaveAsync(Stage.Young, checkpoint);
            await WriteAsync("early", rounds: 2);
            await SaveAsync(Stage.WholeLog, checkpoint);

            await Store.EraseAsync(Until.WaitLimit);
            await RestartAsync(DamageLeasePage);
            await WriteAsync("repaired", rounds: 2);
            await SaveAsync(Stage.Repaired, checkpoint: null);

            await Store.DeleteAsync("secret");
            await Store.EraseAsync(Until.WaitLimit);
            await WriteAsync("covered", rounds: 2);
            CheckpointRevision = Store.Status.Revision;
            checkpoint = await SaveAsync(Stage.Erased, checkpoint: null);
            await WriteAsync("late", rounds: 10);
            await SaveAsync(Stage.Erased, checkpoint);
        }
        finally
        {
            await Task.WhenAll(_stores.OfType<KeyValueStore>().Select(static store => store.DisposeAsync().AsTask()));
        }
    }

    // Round n reads the key 30 n. If that key read as absent, the transaction would write a key that the cluster never had.
    private async Task WriteAsync(string name, int rounds)
    {
        long revision = Store.Status.Revision;
        for (int round = 0; round < rounds; round++)
        {
            long lease = (await Store.Leases.GrantAsync(TimeSpan.FromHours(1))).Id;
            await Store.PutAsync($"new/{name}/{round}", ValueOf($"{name} {round}"), new PutOptions { Lease = lease });
            await Store.TransactAsync(Transaction.When(Compare.Version($"key/{30 * round:d3}").Equal(0))
                .Then(Operation.Put("invented", "")).Else(Operation.Put("last round", $"{name} {round}")));
            await Store.Counters.AddAsync("counter");
            if (round % 2 == 1)
                await Store.Leases.RevokeAsync(lease);
        }
        for (; revision <= Store.Status.Revision; revision++)
            States[revision] = await ReadAsync(Store, revision);
    }

    // A stop writes a checkpoint. The image gets an earlier one instead, as after a crash. Returns the new checkpoint.
    private async Task<byte[]> SaveAsync(Stage stage, byte[]? checkpoint)
    {
        long revision = Store.Status.Revision;
        string path = At("data/store/store.db");
        byte[] current = [];
        await RestartAsync(() =>
        {
            current = File.ReadAllBytes(path);
            File.WriteAllBytes(path, checkpoint ?? current);
            _stages[stage] = (new FolderImage(At("")), revision);
            File.WriteAllBytes(path, current);
        });
        return current;
    }

    private async Task RestartAsync(Action whileStopped)
    {
        await Store.DisposeAsync();
        whileStopped();
        _stores[0] = await KeyValueStore.OpenAsync(Options());
        await Until.True(() => Store.Status.IsReady, "the replica is ready");
    }

    private async Task<byte[]> ReadCheckpointAsync()
    {
        await using FileStream file = new(At("data/store/store.db"), FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        using MemoryStream content = new();
        await file.CopyToAsync(content);
        return content.ToArray();
    }
}
