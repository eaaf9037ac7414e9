using RaftKv.Node;
using RaftKv.Objects;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Stores;

/// <summary>
/// A simulation workload for your replicated object. The object runs as in production, with snapshots and compactions. A run fails if a check throws,
/// if the replicas differ at the end, or if a replica has a fault or a warning.
/// </summary>
/// <typeparam name="TState">The object's state.</typeparam>
public abstract class ObjectWorkload<TState> : Workload
    where TState : class, new()
{
    private const int ClientCount = 4;

    private static readonly MvccOptions StoreOptions = new() { PageSizeBytes = 1024, CacheBytes = 1 << 20, CheckpointBytes = 2048, ReserveBytes = 0 };

    // Old commands are removed after this timeout, so a short one makes that happen within a run.
    private static readonly KeyValueStoreOptions ShortTimeoutOptions = new() { RequestTimeout = TimeSpan.FromSeconds(2) };

    private readonly SortedDictionary<NodeId, Replica> _replicas = [];

    /// <inheritdoc/>
    protected sealed override int FormatMax => SimulatedBuildCatalog.KeyValueFormatMax;

    /// <summary>Opens the object on a member's store, at each of its starts.</summary>
    protected abstract ReplicatedObject<TState> Open(KeyValueStore store);

    /// <summary>
    /// Runs one client action, usually a command or a query. A <see cref="RaftKvException"/> ends the action, but does not fail the run.
    /// </summary>
    /// <param name="replica">The replica that the client calls.</param>
    /// <param name="random">The random number generator. Do not use any other.</param>
    protected abstract Task ActAsync(ReplicatedObject<TState> replica, SplittableRandom random);

    /// <summary>Throws if a state violates an invariant. It is called whenever a member has applied entries.</summary>
    protected abstract void Check(TState state);

    /// <summary>Returns a short summary of the whole state. It must be identical on all members at the end of a run.</summary>
    protected abstract string Fingerprint(TState state);

    /// <inheritdoc/>
    internal sealed override IStateMachine Open(NodeId member, IStorageDirectory directory) =>
        new KeyValueStateMachine(directory, StoreOptions, wakesWatchesInline: true);

    /// <inheritdoc/>
    internal sealed override void Close(NodeId member, IStateMachine machine)
    {
        ArgumentNullException.ThrowIfNull(machine);
        if (_replicas.Remove(member, out Replica? openReplica))
        {
            openReplica.Object.Dispose();
            _ = openReplica.Store.DisposeAsync().AsTask();
        }

        // Dispose of the state machine directly, because the store would wait for readers of the dead process.
        ((KeyValueStateMachine)machine).Dispose();
    }

    /// <inheritdoc/>
    internal sealed override string Draw(SplittableRandom random, int members, long number)
    {
        ArgumentNullException.ThrowIfNull(random);
        string action = random.Chance(0.05) ? "snapshot" : random.Chance(0.03) ? "compact" : "act";
        return FormattableString.Invariant($"c{1 + random.Next(ClientCount)} {1 + random.Next(members)} {action} {number}");
    }

    /// <inheritdoc/>
    internal sealed override Task ActAsync(string client, SimulatedNode node, string words, SplittableRandom random)
    {
        ArgumentNullException.ThrowIfNull(words);
        return words.Split(' ')[0] switch
        {
            "snapshot" => TryRunOnReplicaAsync(node, static replica => replica.Object.SnapshotAsync()),
            "compact" => TryRunOnReplicaAsync(node, static replica => replica.Store.CompactAsync(replica.Store.Status.Revision).AsTask()),
            _ => ActWithoutCorruptionAsync(node, random),
        };
    }

    /// <inheritdoc/>
    internal sealed override Task WriteAsync(SimulatedNode node) =>
        TryRunOnReplicaAsync(node, static replica => replica.Store.PutAsync("wake", "").AsTask());

    /// <inheritdoc/>
    internal sealed override async Task<bool> ProbeAsync(SimulatedNode node)
    {
        // Take a snapshot only to expose errors. Ignore the result, because it may fail while the cluster stays on an old format.
        await TryRunOnReplicaAsync(node, static replica => replica.Object.SnapshotAsync()).ConfigureAwait(false);
        return await TryRunOnReplicaAsync(node, static replica => replica.Store.PutAsync("probe", "").AsTask()).ConfigureAwait(false)
            && await TryRunOnReplicaAsync(node, replica => replica.Object.QueryAsync(CheckInvariantsAsQuery).AsTask()).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    internal sealed override void Check(SimulatedNode node)
    {
        ReplicatedObject<TState> replica = ReplicaOf(node).Object;
        if (!IsDamaged(node) && (replica.Fault?.Message ?? replica.Warning) is { } problem)
            throw new SimulationException($"Member {node.Id}: {problem}");
        TryQuery(replica, CheckInvariantsAsQuery);
    }

    /// <inheritdoc/>
    internal sealed override string Fingerprint(SimulatedNode node)
    {
        Replica replica = ReplicaOf(node);
        // The simulator replaces the disk of a damaged member when this throws.
        return replica.DetectedStoreDamage is { } damage
            ? throw damage
            : TryQuery(replica.Object, Fingerprint) ?? FormattableString.Invariant($"no state on {node.Id} {replica.Object.Fault?.Message}");
    }

    // Everything runs on one thread, so a replica that can respond does so synchronously.
    private static string? TryQuery(ReplicatedObject<TState> replica, Func<TState, string> query)
    {
        Task<string> queryTask = replica.QueryAsync(query, serializable: true).AsTask();
        return !queryTask.IsCompleted || queryTask.Exception?.InnerException is RaftKvException ? null : queryTask.GetAwaiter().GetResult();
    }

    private string CheckInvariantsAsQuery(TState state)
    {
        Check(state);
        return "";
    }

    private Replica ReplicaOf(SimulatedNode node)
    {
        ArgumentNullException.ThrowIfNull(node);
        if (_replicas.TryGetValue(node.Id, out Replica? cachedReplica) && cachedReplica.RaftNode == node.Requests)
            return cachedReplica;
        KeyValueStore store = KeyValueStore.Over(node.Requests!, (KeyValueStateMachine)node.Machine!, ShortTimeoutOptions);
        return _replicas[node.Id] = new Replica(node.Requests!, store, Open(store));
    }

    // Postpones corruption of the member until the action ends. The subclass records what the replica acknowledges, and could not tell that the
    // simulator had corrupted the member in the meantime.
    private async Task ActWithoutCorruptionAsync(SimulatedNode node, SplittableRandom random)
    {
        node.CorruptionBlockingActionCount++;
        try
        {
            await TryRunOnReplicaAsync(
                node, replica => CreateTrustTracker(node).IsTrusted ? ActAsync(replica.Object, random) : Task.CompletedTask).ConfigureAwait(false);
        }
        finally
        {
            node.CorruptionBlockingActionCount--;
        }
    }

    // Waits for the action, or until the member's process is gone. Unexpected errors fail the run, unless the member has diverged.
    private async Task<bool> TryRunOnReplicaAsync(SimulatedNode node, Func<Replica, Task> action)
    {
        if (!node.IsWorking)
            return false;
        ResponseTrustTracker trustTracker = CreateTrustTracker(node);
        TaskCompletionSource completion = new();
        void SignalCompletion() => completion.TrySetResult();
        node.ProcessExited += SignalCompletion;
        Replica replica = ReplicaOf(node);
        Task actionTask = action(replica);
        _ = actionTask.ContinueWith(
            _ => SignalCompletion(), CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
        await completion.Task.ConfigureAwait(false);
        node.ProcessExited -= SignalCompletion;
        replica.DetectedStoreDamage ??= actionTask.Exception?.InnerException?.InnerException as StorageException;
        if (actionTask.Exception?.InnerException is not (null or RaftKvException or CompactedException) && trustTracker.IsTrusted)
            await actionTask.ConfigureAwait(false);
        return actionTask.IsCompletedSuccessfully;
    }

    private sealed record Replica(IRaftNode RaftNode, KeyValueStore Store, ReplicatedObject<TState> Object)
    {
        /// <summary>The damage that a call has found in the member's store.</summary>
        public StorageException? DetectedStoreDamage { get; set; }
    }
}
