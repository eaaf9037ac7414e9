using RaftKv.Backups;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Backups;

/// <summary>
/// Restores a backup into three members, one of which lacks the setting Restore and keeps getting requests. The leader crashes in the middle. That
/// member must serve none of the restored keys or all of them, and the restore must complete.
/// </summary>
internal sealed class PartialRestoreStory
{
    private const int KeyCount = 60;
    private const long RequestIntervalMicros = 50_000;

    private static readonly KeyRange RestoredKeys = KeyRange.Prefix("restored/");
    private static readonly MvccOptions StoreOptions = new() { PageSizeBytes = 1024, CacheBytes = 1 << 20, CheckpointBytes = 8192 };

    private readonly SplittableRandom _random;
    private readonly SimulatedBackupTarget _target;
    private readonly SimulatedCluster _cluster;
    private readonly SimulatedNode _unconfiguredNode;
    private readonly List<Task> _requests = [];
    private KeyValueStore _store;

    private PartialRestoreStory(ulong seed)
    {
        _random = new SplittableRandom(seed);
        _target = new SimulatedBackupTarget(_random.Fork("target"));
        _cluster = StartCluster(members: 3);
        _unconfiguredNode = _cluster.Nodes.First(node => node != _cluster.Leader);
        _store = OpenStore(_unconfiguredNode);
    }

    /// <summary>Returns the first violation, or null.</summary>
    public static string? Run(ulong seed)
    {
        try
        {
            new PartialRestoreStory(seed).Run();
            return null;
        }
        catch (Exception error) when (error is SimulationException or RaftKvException)
        {
            return error.Message;
        }
    }

    /// <summary>Returns a target with the plain backups of a small store.</summary>
    public static SimulatedBackupTarget SaveBackup(ulong seed)
    {
        PartialRestoreStory story = new(seed);
        story.SaveBackup();
        return story._target;
    }

    private static KeyValueStateMachine MachineOf(SimulatedNode node) => (KeyValueStateMachine)node.Machine!;

    private static bool HasSomeKeys(SimulatedNode node) => MachineOf(node).RevisionSignal.Revision is > 1 and < StoreRecovery.RevisionBump;

    private static KeyValueStore OpenStore(SimulatedNode node, BackupOptions? backup = null) =>
        KeyValueStore.Over(node.Requests!, MachineOf(node), new KeyValueStoreOptions { TimeProvider = node.Requests!.Time, Backup = backup });

    private static void Require(bool condition, string violation)
    {
        if (!condition)
            throw new SimulationException($"Restore: a member without the setting Restore {violation}.");
    }

    private void Run()
    {
        SaveBackup();
        SimulatedNode[] configuredNodes = [.. _cluster.Nodes.Where(node => node != _unconfiguredNode)];
        // A member that is cut off still has an empty store when it sends its first write. It then catches up from the log or from a snapshot.
        if (_random.Chance(0.5))
            _cluster.Network.Isolate(_unconfiguredNode.Id, configuredNodes.Select(static node => node.Id));
        RestorePartAndCrashLeader();
        _cluster.RunUntil(() => _cluster.Leader is { } leader && HasSomeKeys(leader));
        SendRequests();
        _cluster.Network.Heal();
        SendRequestsUntil(() => HasSomeKeys(_unconfiguredNode) && _requests.Count == 0);
        if (_random.Chance(0.5))
        {
            _unconfiguredNode.Crash();
            _unconfiguredNode.Start();
            _store = OpenStore(_unconfiguredNode);
            _cluster.RunUntil(() => HasSomeKeys(_unconfiguredNode));
        }
        if (_random.Chance(0.5))
            _cluster.Leader?.TransferLeadership(_unconfiguredNode.Id);
        long resumeAtMicros = _cluster.NowMicros + 1_000_000;
        SendRequestsUntil(() => _cluster.NowMicros > resumeAtMicros);

        Task[] restores = [.. configuredNodes.Select(StartRestore)];
        SendRequestsUntil(() => Array.TrueForAll(restores, static restore => restore.IsCompleted) && _store.Status.IsReady);
        Array.ForEach(restores, static restore => restore.GetAwaiter().GetResult());
        Task<long> count = _store.CountAsync(RestoredKeys).AsTask();
        _cluster.RunUntil(() => count.IsCompleted);
        Require(count.GetAwaiter().GetResult() == KeyCount, "lacks keys after the restore");
    }

    private SimulatedCluster StartCluster(int members)
    {
        SimulatedCluster cluster = new(new SimulatedClusterOptions
        {
            Seed = _random.NextUInt64(),
            Members = members,
            Formats = SimulatedBuildCatalog.SupportedFormatsOf(SimulatedBuildCatalog.LastBuild, 1, SimulatedBuildCatalog.KeyValueFormatMax),
            OpenMachine = static (_, directory) => new KeyValueStateMachine(directory, StoreOptions, wakesWatchesInline: true),
            ReleaseEntriesMin = 4,
            LogBytesKeptMax = _random.Chance(0.5) ? 1024 : 1 << 28,
        });
        cluster.RunUntil(() => cluster.Nodes.All(
            static node => node.Requests!.Status is { IsReady: true } status && status.ActiveFormat == node.ProcessSupportedFormats.Max));
        return cluster;
    }

    private void SaveBackup()
    {
        SimulatedCluster source = StartCluster(members: 1);
        SimulatedBackupEnvironment environment = new(source, _target, new ExpectedStateLedger(null), DateTimeOffset.UnixEpoch);
        KeyValueStore store = OpenStore(source.Nodes[0], environment.CreateBackupOptions(source.Nodes[0]));
        for (int i = 0; i < KeyCount; i++)
            _ = store.PutAsync($"restored/{i}", new string('v', 1000)).AsTask();
        source.RunUntil(() => store.BackupStatus!.Revision > KeyCount);
    }

    private Task StartRestore(SimulatedNode node) => new BootstrapRestoreRunner(node.Requests!, MachineOf(node), new KeyValueStoreOptions
    {
        Restore = new RestoreOptions { Target = _target }, RequestBytesMax = 512, TimeProvider = node.Requests!.Time,
    }, default).EnsureRestoredAsync();

    private void RestorePartAndCrashLeader()
    {
        SimulatedNode leader = _cluster.Leader!;
        long revision = 2 + _random.Next(KeyCount / 3);
        _ = StartRestore(leader);
        _cluster.RunUntil(() => MachineOf(leader).RevisionSignal.Revision >= revision);
        leader.Crash();
        leader.Start();
    }

    private void SendRequestsUntil(Func<bool> condition)
    {
        for (long deadline = _cluster.NowMicros + 60_000_000; !condition(); SendRequests())
            Require(_cluster.NowMicros < deadline, "keeps the restore from completing");
    }

    private void SendRequests()
    {
        _requests.AddRange(CountAsync(serializable: true), CountAsync(serializable: false), PutAsync());
        _cluster.Run(RequestIntervalMicros);
        Require(!(HasSomeKeys(_unconfiguredNode) && _store.Status.IsReady), "is ready during the restore");
        foreach (Task request in _requests.FindAll(static request => request.IsCompleted))
        {
            _requests.Remove(request);
            if (request.Exception?.InnerException is not RaftKvException)
                request.GetAwaiter().GetResult();
        }
    }

    private async Task CountAsync(bool serializable)
    {
        long count = await _store.CountAsync(RestoredKeys, new ReadOptions { Serializable = serializable }).InPlace();
        Require(count == KeyCount || (serializable && count == 0), $"counted {count} of {KeyCount} keys");
    }

    private async Task PutAsync() =>
        Require((await _store.PutAsync("new", "").InPlace()).Revision > StoreRecovery.RevisionBump, "wrote during the restore");
}
