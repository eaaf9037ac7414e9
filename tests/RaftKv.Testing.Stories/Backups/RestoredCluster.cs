using RaftKv.Backups;
using RaftKv.Node;
using RaftKv.Objects;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Backups;

/// <summary>A simulated one-member cluster that starts from a restore or from a copied directory, and saves to the same target.</summary>
internal sealed class RestoredCluster : IDisposable
{
    private const string StoreFilePath = "store/" + MvccStore.FileName;

    private readonly string _clusterId;
    private KeyValueStateMachine? _machine;
    private KeyValueStore? _store;
    private ReplicatedObject<ReplicatedCounterState>? _replicatedCounter;

    /// <param name="clusterId">The cluster ID.</param>
    /// <param name="files">The initial files of the member's directory.</param>
    /// <param name="ledger">The cluster's history so far.</param>
    /// <param name="previousEnvironment">The previous cluster, which provides the target and the time.</param>
    /// <param name="random">The source of randomness for the run.</param>
    public RestoredCluster(
        string clusterId, IReadOnlyDictionary<string, byte[]> files, ExpectedStateLedger ledger, SimulatedBackupEnvironment previousEnvironment,
        SplittableRandom random)
    {
        _clusterId = clusterId;
        SimulatedCluster cluster = new(new SimulatedClusterOptions
        {
            Seed = random.NextUInt64(),
            Members = 1,
            Formats = SimulatedBuildCatalog.SupportedFormatsOf(SimulatedBuildCatalog.LastBuild, 1, SimulatedBuildCatalog.KeyValueFormatMax),
            OpenMachine = (_, directory) =>
                _machine = new KeyValueStateMachine(directory, ExpectedStateLedger.StoreOptions, wakesWatchesInline: true),
        })
        {
            TraceLine = previousEnvironment.Cluster.TraceLine is { } trace ? line => trace($"{clusterId}: {line.TrimStart()}") : null,
        };
        Environment = new SimulatedBackupEnvironment(
            cluster, previousEnvironment.Target, ledger, previousEnvironment.TrueWallTime.AddMilliseconds(10));
        Node.RestoreDisk(files);
        CutPowerAndRestart();
    }

    public SimulatedBackupEnvironment Environment { get; }

    /// <summary>
    /// Whether a real member would have a generated ID. A simulated member always has ID 1, which the store treats as a member from before the Peers
    /// option existed.
    /// </summary>
    public bool HasGeneratedId { get; init; }

    public KeyValueStateMachine Machine => _machine!;

    /// <summary>The store, which begins to save backups when it is first used.</summary>
    public KeyValueStore Store =>
        _store ??= KeyValueStore.Over(Node.Requests!, Machine, CreateOptions(Environment.Target.EncryptionKeys.KeysForNextProcess()));

    public ReplicatedObject<ReplicatedCounterState> ReplicatedCounter => _replicatedCounter ??= Backups.ReplicatedCounterState.Open(Store);

    public SimulatedNode Node => Environment.Cluster.Nodes[0];

    /// <summary>Restores as <see cref="RestorePoint.Restore"/> does.</summary>
    public static RestoredCluster FromRestorePoint(
        string clusterId, RestorePoint point, SimulatedBackupEnvironment previousEnvironment, SplittableRandom random)
    {
        SimulatedDisk disk = new(random.Fork("disk"));
        using (MvccStore store = point.BuildStore(disk.Root.OpenDirectory("store"), new KeyValueStoreOptions(), StoreRecovery.RevisionBump, null))
        {
            // Reset the store's log position, because a simulated member's log begins at index 1.
            using (MvccWriteTransaction batch = store.BeginWrite())
                batch.Commit(default);
            store.Checkpoint();
        }
        return new RestoredCluster(clusterId, ReadAllFiles(disk), new ExpectedStateLedger(disk.ReadFile(StoreFilePath)), previousEnvironment, random);
    }

    /// <summary>Restores as <see cref="StoreOptionsBase.Restore"/> does, with a power failure in the middle.</summary>
    public void RestoreAtBootstrap(RestoreOptions restoreOptions, SplittableRandom random)
    {
        Task StartRestore() => new BootstrapRestoreRunner(Node.Requests!, Machine, new KeyValueStoreOptions
        {
            Restore = restoreOptions with { AllowsPlainFiles = Environment.Target.EncryptionKeys.HasPlainFiles },
            RequestBytesMax = 512 + random.Next(1024), TimeProvider = Environment.CreateClock(Node),
            BackupEncryptionKey = Environment.Target.EncryptionKeys.KeysForRestore.Current,
            PreviousBackupEncryptionKey = Environment.Target.EncryptionKeys.KeysForRestore.Previous,
        }, default).EnsureRestoredAsync();

        // Without rejected pieces, one flush would make the whole restore durable, and the second attempt would have nothing to resume.
        Node.OverloadedUntilMicros = Environment.Cluster.NowMicros + 300_000;
        Task firstRestoreTask = StartRestore();
        Environment.Cluster.RunUntil(() => firstRestoreTask.IsCompleted || Machine.Store.Revision > 1);
        Environment.Cluster.Run(random.Next(5000));
        CutPowerAndRestart();
        // Overload the node, so that pieces are rejected or time out while later ones are in flight.
        Node.OverloadedUntilMicros = Environment.Cluster.NowMicros + random.Next(300_000);
        RunUntilComplete(StartRestore());
        Node.OverloadedUntilMicros = 0;
    }

    /// <summary>Copies the directory, as a snapshot of its volume does.</summary>
    public (IReadOnlyDictionary<string, byte[]> Files, ExpectedStateLedger Ledger) CopyDirectory() =>
        (ReadAllFiles(Node.Disk), Environment.Ledger.Copy());

    /// <summary>Cuts the power and starts the member again.</summary>
    public void CutPowerAndRestart()
    {
        Dispose();
        Node.Start();
        Environment.Cluster.RunUntil(() => Node.Requests!.Status is { Raft: { Role: Role.Leader, Configuration.Identity: not 0 } raft } status
            && status.ActiveFormat == Node.ProcessSupportedFormats.Max && raft.Applied == raft.Last.Index);
    }

    /// <summary>Runs the check with which a store opens. Returns whether the store may serve.</summary>
    public bool CheckTargetAtStart()
    {
        Task checkTask = Store.Backups!.CheckTargetAtStartAsync((ILocalRaftNode)Node.Requests!, CancellationToken.None);
        Environment.Cluster.RunUntil(() => checkTask.IsCompleted);
        return checkTask.Exception is null;
    }

    public void RunUntilComplete(Task task)
    {
        Environment.Cluster.RunUntil(() => task.IsCompleted);
        task.GetAwaiter().GetResult();
    }

    /// <summary>Waits until everything that was written is saved.</summary>
    public void WaitForBackup()
    {
        _ = Store;
        long lastSeenAppliedIndex = Machine.Applied.Index.Value;
        int completedBackupCount = 0;
        // Wait for two rounds, because the first may have begun before the last write.
        Environment.Cluster.RunUntil(() =>
        {
            if (Machine.Applied.Index.Value == lastSeenAppliedIndex)
                return false;
            using MvccReadTransaction view = Machine.Store.BeginRead();
            BackupState state = BackupState.Read(view);
            if (state is { LastSuccessTime: not null, LastChangeFile: { } lastChangeFile } && Store.BackupStatus!.Failure is null)
                RequireFullBackup(lastChangeFile);
            Environment.Target.EncryptionKeys.RequireOnlyCurrentKey(state, Environment.Target);
            completedBackupCount += state.RecordVersion > lastSeenAppliedIndex && state is { LastFullBackup: not null, Failure: null }
                && state.LastSuccessRevision == view.Revision
                ? 1
                : 0;
            lastSeenAppliedIndex = Machine.Applied.Index.Value;
            return completedBackupCount == 2;
        });
    }

    public void Dispose()
    {
        Node.Crash();
        _replicatedCounter?.Dispose();
        if (_store is not null)
            _ = _store.DisposeAsync().AsTask();
        _machine?.Dispose();
        (_machine, _store, _replicatedCounter) = (null, null, null);
    }

    private KeyValueStoreOptions CreateOptions((string? Current, string? Previous) keys) => new()
    {
        ClusterId = _clusterId, Peers = HasGeneratedId ? null : "replicas:7000",
        Backup = Environment.CreateBackupOptions(Node), TimeProvider = Environment.CreateClock(Node),
        LeaseTimeProvider = Node.Requests!.Time, BackupEncryptionKey = keys.Current, PreviousBackupEncryptionKey = keys.Previous,
    };

    private void RequireFullBackup(BackupFileName lastChangeFile)
    {
        BackupHistory history = new BackupHistoryGraph([.. Environment.Target.Files.Keys]).GetHistory(lastChangeFile.HistoryId);
        if (history.SelfAndAncestors(lastChangeFile).Last().ParentId == 0 && !history.BaseFullBackupsFor(lastChangeFile).Any())
        {
            throw new SimulationException(
                $"Restore: the backups are reported as healthy, but the backup chain that ends with {lastChangeFile} has no full backup.");
        }
    }

    private static Dictionary<string, byte[]> ReadAllFiles(SimulatedDisk disk) => disk.Files().ToDictionary(static path => path, disk.ReadFile);
}
