using System.Globalization;
using System.Net;
using System.Text.Json.Nodes;
using RaftKv.Etcd.Takeover;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Samples.SqliteLog;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Local;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Cli.Tests.Recovery;

/// <summary>A directory of some kind, and the program that starts on it. The values of its keys, or its counter, add up to 100.</summary>
internal sealed class StoppedMember : IDisposable
{
    private const int SegmentBytes = 64 * 1024;

    private readonly TemporaryFolder _folder = new();
    private readonly Seat _seat;
    private readonly Seat[] _seats;

    private StoppedMember(DirectoryKind kind)
    {
        (Kind, _seat) = (kind, new Seat(Root, "data"));
        _seats = kind == DirectoryKind.Survivor ? [_seat, new Seat(Input("lost"), "b"), new Seat(Input("lost"), "c")] : [_seat];
        Directory.CreateDirectory(Data);
    }

    public DirectoryKind Kind { get; }

    /// <summary>The folder with everything that commands may write to.</summary>
    public string Root => Path.Combine(_folder.Path, "disk");

    public string Data => Path.Combine(Root, "data");

    public string Log => Path.Combine(Root, "log");

    public string Output => Path.Combine(Root, "output");

    public bool IsServer => Kind >= DirectoryKind.Server;

    public string[] ServerFlags => [.. _seat.Flags(_seats), .. Kind == DirectoryKind.ServerWithWalDir ? [$"--wal-dir={Log}"] : (string[])[]];

    public static async Task<StoppedMember> CreateAsync(DirectoryKind kind)
    {
        StoppedMember member = new(kind);
        await member.WriteBackupsAsync();
        await member.FillAsync();
        return member;
    }

    /// <summary>A path outside <see cref="Root"/>. The files "backup" and "snapshot" and the folder "backups" each hold all the data.</summary>
    public string Input(string name) => Path.Combine(_folder.Path, name);

    public KeyValueStoreOptions StoreOptions(string cluster = "old") => new()
    {
        DataDirectory = Data, ClusterId = cluster, LogSegmentBytes = SegmentBytes, RequestTimeout = Until.WaitLimit,
        LogDirectory = Kind == DirectoryKind.LogElsewhere ? Log : null,
        OpenLog = Kind == DirectoryKind.CustomLog ? static folder => new SqliteLogStore(folder) : null,
    };

    public RaftNodeOptions NodeOptions(string cluster = "old") => new()
    {
        DataDirectory = Data, ClusterId = cluster, LogSegmentBytes = SegmentBytes, RequestTimeout = Until.WaitLimit,
        LogDirectory = StoreOptions().LogDirectory, OpenLog = StoreOptions().OpenLog, NodeId = new NodeId(1),
        JoinsExisting = Kind == DirectoryKind.Witness,
        Listen = Kind == DirectoryKind.Witness ? new IPEndPoint(IPAddress.Loopback, _seat.ClientPort) : null,
    };

    /// <summary>Starts the directory's own program, reads its data, and stops it.</summary>
    public Task<Outcome> StartAsync(string cluster = "old") => Outcome.OfAsync(() => Kind switch
    {
        <= DirectoryKind.CustomLog => StartStoreAsync(StoreOptions(cluster)),
        DirectoryKind.Groups => RunHostAsync(cluster, writes: false),
        DirectoryKind.LocalStore => Task.FromResult(OpenLocalStore(Data)),
        _ when IsServer => StartServerAsync(ServerFlags),
        _ => RunCounterAsync(cluster, commands: 0),
    });

    public static Task<Outcome> StartStoreAsync(KeyValueStoreOptions options) => Outcome.OfAsync(async () =>
    {
        await using KeyValueStore store = await KeyValueStore.OpenAsync(options);
        return await ReadAsync(store);
    });

    /// <summary>Starts a server on another directory.</summary>
    public Task<Outcome> StartServerOnAsync(string directory, params string[] flags) =>
        StartServerAsync([.. _seat.Flags(), $"--data-dir={directory}", .. flags]);

    public async Task<Outcome> StartServerAsync(string[] flags)
    {
        await using ServerRun run = ServerRun.Here(flags);
        await Until.True(() => run.Ended.IsCompleted || run.Log.Contains("now serving", StringComparison.Ordinal), "the server starts or ends");
        if (!run.Ended.IsCompleted && Kind == DirectoryKind.Survivor && !run.Log.Contains("etcd-1", StringComparison.Ordinal)
            && flags.Contains($"--initial-cluster={Seat.Cluster(_seats)}"))
            return new Outcome(Outcome.WaitsForPeers, run.Log);
        if (await run.SettleAsync() is not null)
            return new Outcome(null, run.Log);
        JsonNode range = await _seat.CallAsync("kv/range", """{"key":"AA==","range_end":"AA=="}""");
        if (range["code"] is not null)
            return new Outcome(null, range.ToString());
        IEnumerable<string> values = (range["kvs"]?.AsArray() ?? [])
            .Select(static pair => System.Text.Encoding.UTF8.GetString(Convert.FromBase64String((string)pair!["value"]!)));
        return new Outcome(Sum(values), run.Log, long.Parse((string)range["header"]!["revision"]!, CultureInfo.InvariantCulture));
    }

    public static Outcome OpenLocalStore(string directory)
    {
        try
        {
            using LocalStore store = LocalStore.Open(directory);
            return new Outcome(Sum(store.List("").Select(static entry => entry.ValueText)));
        }
        catch (StorageException refusal)
        {
            return new Outcome(null, refusal.Message);
        }
    }

    public void Dispose() => _folder.Dispose();

    private static string Sum(IEnumerable<string> values) => $"{values.Sum(static value => int.Parse(value, CultureInfo.InvariantCulture))}";

    private static async Task<Outcome> ReadAsync(KeyValueStore store)
    {
        RangeResult range = await store.RangeAsync(KeyRange.All);
        return new Outcome(Sum(range.Items.Select(static pair => pair.ValueText)), Revision: range.Revision);
    }

    private static async Task WriteAsync(KeyValueStore store)
    {
        await store.PutAsync("a", "1");
        await store.PutAsync("a", "30");
        await store.PutAsync("b", "70");
    }

    private async Task WriteBackupsAsync()
    {
        await using KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions
        {
            DataDirectory = Input("source"), LogSegmentBytes = SegmentBytes, RequestTimeout = Until.WaitLimit,
            Backup = new BackupOptions { Folder = Input("backups"), Interval = TimeSpan.FromMilliseconds(100) },
        });
        await store.PutAsync("a", "7");
        await using (FileStream early = File.Create(Input("early snapshot")))
            await EtcdExport.WriteSnapshotAsync(store, early, _folder.Path);
        await WriteAsync(store);
        await using FileStream backup = File.Create(Input("backup")), snapshot = File.Create(Input("snapshot"));
        await store.BackupAsync(backup);
        await EtcdExport.WriteSnapshotAsync(store, snapshot, _folder.Path);
        await Until.True(() => store.BackupStatus!.Revision == store.Status.Revision, "the backup is saved");
    }

    private async Task FillAsync()
    {
        switch (Kind)
        {
            case DirectoryKind.Empty:
                break;
            case <= DirectoryKind.CustomLog:
                await FillStoreAsync();
                break;
            case DirectoryKind.Groups:
                await RunHostAsync("old", writes: true);
                break;
            case DirectoryKind.CheckpointedCounter:
                await FillFromCheckpointAsync();
                break;
            case DirectoryKind.Witness:
                await FillWitnessAsync();
                break;
            case DirectoryKind.LocalStore:
                using (LocalStore store = LocalStore.Open(Data))
                    store.Commit(new LocalBatch().Put("a", "30").Put("b", "70"));
                break;
            case >= DirectoryKind.Server:
                await FillServerAsync();
                break;
            default:
                await RunCounterAsync("old", commands: 100);
                break;
        }
        if (Kind is DirectoryKind.CounterWithEmptyStore or DirectoryKind.KilledStore)
        {
            using IStorageDirectory state = OsDirectory.Open(Path.Combine(Data, "store"));
            state.Delete(MvccStore.FileName);
            MvccStore.Open(state, new MvccOptions()).Dispose();
        }
    }

    private async Task FillStoreAsync()
    {
        if (Kind == DirectoryKind.RestoredStore)
        {
            await using FileStream backup = File.OpenRead(Input("backup"));
            StoreRecovery.Restore(StoreOptions(), backup, revisionBump: 0);
        }
        await using KeyValueStore store = await KeyValueStore.OpenAsync(StoreOptions());
        await WriteAsync(store);
    }

    private async Task FillServerAsync()
    {
        if (Kind is DirectoryKind.Etcd or DirectoryKind.TakenOver)
        {
            await Tool.SucceedAsync("snapshot", "restore", Input(Kind == DirectoryKind.Etcd ? "snapshot" : "early snapshot"), $"--data-dir={Data}",
                $"--initial-cluster={Seat.Cluster(_seat)}", "--bump-revision=0");
        }
        if (Kind == DirectoryKind.Etcd)
            return;
        ServerRun[] runs = [ServerRun.Here(ServerFlags), .. _seats.Skip(1).Select(seat => ServerRun.Here(seat.Flags(_seats)))];
        try
        {
            await Task.WhenAll(runs.Select(static run => run.ServesAsync()));
            foreach ((string key, string value) in ((string, string)[])[("a", "1"), ("a", "30"), ("b", "70")])
                await _seat.SucceedAsync("kv/put", $$"""{"key":"{{Seat.Base64(key)}}","value":"{{Seat.Base64(value)}}"}""");
        }
        finally
        {
            await Task.WhenAll(runs.Select(static run => run.DisposeAsync().AsTask()));
        }
    }

    private async Task FillFromCheckpointAsync()
    {
        IStateMachine counter = new Counter { CheckpointBytes = 1 };
        await using (RaftNode node = await RaftNode.StartAsync(new() { DataDirectory = Input("counter"), NodeId = new NodeId(1) }, counter))
        {
            await node.ProposeAsync(BitConverter.GetBytes(90L));
            await Until.True(() => counter.Durable == counter.Applied, "the counter has a checkpoint");
        }
        ClusterRecovery.Found(NodeOptions(), state =>
        {
            File.Copy(Input("counter/store/checkpoint"), Path.Combine(state.Path, "checkpoint"));
            return counter.Durable;
        });
        await RunCounterAsync("old", commands: 10);
    }

    private async Task FillWitnessAsync()
    {
        IPEndPoint address = new(IPAddress.Loopback, TestServer.FreePort());
        RaftNodeOptions options = new()
        {
            DataDirectory = Input("leader"), ClusterId = "old", NodeId = new NodeId(2), Listen = address, RequestTimeout = Until.WaitLimit,
            Members = new Dictionary<NodeId, EndPoint> { [new NodeId(2)] = address },
        };
        await using RaftNode witness = await RaftNode.StartAsync(NodeOptions(), new Counter());
        await using RaftNode leader = await RaftNode.StartAsync(options, new Counter());
        await leader.ProposeAsync(BitConverter.GetBytes(100L));
        await leader.Members.ChangeAsync(MembershipChange.AddWitness(witness.NodeId, witness.ListenEndPoint!));
        await Until.True(() => witness.Status.Raft.Configuration.IsWitness(witness.NodeId), "the witness has joined");
        // Until now, the member has received whole commands.
        LogIndex last = (await leader.ProposeAsync(BitConverter.GetBytes(0L))).Position.Index;
        await Until.True(() => witness.Status.Raft.Durable >= last, "the witness has a command without its payload");
    }

    private async Task<Outcome> RunCounterAsync(string cluster, int commands)
    {
        Counter counter = new();
        await using RaftNode node = await RaftNode.StartAsync(NodeOptions(cluster), counter);
        if (Kind == DirectoryKind.Witness)
            return new Outcome(Outcome.WaitsForPeers);
        for (int command = 0; command < commands; command++)
            await node.ProposeAsync(BitConverter.GetBytes(1L));
        await node.ReadBarrierAsync();
        return new Outcome($"{counter.Total}");
    }

    private async Task<Outcome> RunHostAsync(string cluster, bool writes)
    {
        (KeyValueStateMachine? machine, Counter counter) = (null, new Counter());
        try
        {
            await using NodeHost host = await NodeHost.OpenAsync(NodeOptions(cluster));
            RaftNode first = await host.StartGroupAsync(new GroupId(1), [], directory => machine = KeyValueStateMachine.Open(directory, new()));
            RaftNode second = await host.StartGroupAsync(new GroupId(2), [], counter);
            await using KeyValueStore store = KeyValueStore.Over(first, machine!, new() { RequestTimeout = Until.WaitLimit });
            if (writes)
                await Task.WhenAll(WriteAsync(store), second.ProposeAsync(BitConverter.GetBytes(100L)).AsTask());
            await second.ReadBarrierAsync();
            Outcome keys = await ReadAsync(store);
            return keys.Data == $"{counter.Total}" ? keys : keys with { Data = $"{keys.Data} and {counter.Total}" };
        }
        finally
        {
            machine?.Dispose();
        }
    }
}
