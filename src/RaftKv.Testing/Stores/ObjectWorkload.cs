using RaftKv.Node;
using RaftKv.Objects;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Stores;

/// <summary>
/// A workload around a user's replicated object, which runs as in production, on the store of each simulated member. Snapshots and compactions are
/// mixed in. A run fails when a check throws, when replicas differ in the end, and when one has a fault or a warning.
/// </summary>
/// <typeparam name="TState">The object's state.</typeparam>
public abstract class ObjectWorkload<TState> : Workload
    where TState : class, new()
{
    private const int Clients = 4;

    private static readonly MvccOptions Files = new() { PageSizeBytes = 1024, CacheBytes = 1 << 20, CheckpointBytes = 2048, ReserveBytes = 0 };

    // Old commands go after this time, so within a run.
    private static readonly KeyValueStoreOptions Limits = new() { RequestTimeout = TimeSpan.FromSeconds(2) };

    private readonly SortedDictionary<NodeId, Replica> _replicas = [];

    /// <inheritdoc/>
    protected sealed override int FormatMax => Builds.KeyValueFormatMax;

    /// <summary>Opens the object on a member's store, at each of its starts.</summary>
    protected abstract ReplicatedObject<TState> Open(KeyValueStore store);

    /// <summary>What a client does: usually one command or one query. A <see cref="RaftKvException"/> ends it, and is no failure.</summary>
    /// <param name="replica">The replica that it asks.</param>
    /// <param name="random">The only source of chance.</param>
    protected abstract Task ActAsync(ReplicatedObject<TState> replica, SplittableRandom random);

    /// <summary>Throws when a state shows what must never be. Called whenever a member has applied something.</summary>
    protected abstract void Check(TState state);

    /// <summary>A whole state in a few words; equal on all replicas in the end.</summary>
    protected abstract string Fingerprint(TState state);

    /// <inheritdoc/>
    public sealed override IStateMachine Open(NodeId member, IStorageDirectory directory) =>
        new KeyValueStateMachine(directory, Files, wakesWatchesInline: true);

    /// <inheritdoc/>
    public sealed override void Close(NodeId member, IStateMachine machine)
    {
        ArgumentNullException.ThrowIfNull(machine);
        if (_replicas.Remove(member, out Replica? open))
        {
            open.Object.Dispose();
            _ = open.Store.DisposeAsync().AsTask();
        }
        else
        {
            ((KeyValueStateMachine)machine).Dispose();
        }
    }

    /// <inheritdoc/>
    public sealed override string Draw(SplittableRandom random, int members, long number)
    {
        ArgumentNullException.ThrowIfNull(random);
        string action = random.Chance(0.05) ? "snapshot" : random.Chance(0.03) ? "compact" : "act";
        return FormattableString.Invariant($"c{1 + random.Next(Clients)} {1 + random.Next(members)} {action} {number}");
    }

    /// <inheritdoc/>
    public sealed override Task ActAsync(string client, SimulatedNode node, string words, SplittableRandom random)
    {
        ArgumentNullException.ThrowIfNull(words);
        return TryAsync(node, replica => words.Split(' ')[0] switch
        {
            "snapshot" => replica.Object.SnapshotAsync(),
            "compact" => replica.Store.CompactAsync(replica.Store.Status.Revision).AsTask(),
            _ => Trust(node).IsGiven ? ActAsync(replica.Object, random) : Task.CompletedTask,
        });
    }

    /// <inheritdoc/>
    public sealed override Task WriteAsync(SimulatedNode node) => TryAsync(node, static replica => replica.Store.PutAsync("wake", "").AsTask());

    /// <inheritdoc/>
    public sealed override async Task<bool> ProbeAsync(SimulatedNode node)
    {
        // For the mistakes that it finds. It may fail while an old format is held.
        await TryAsync(node, static replica => replica.Object.SnapshotAsync()).ConfigureAwait(false);
        return await TryAsync(node, static replica => replica.Store.PutAsync("probe", "").AsTask()).ConfigureAwait(false)
            && await TryAsync(node, replica => replica.Object.QueryAsync(Checked).AsTask()).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public sealed override void Check(SimulatedNode node)
    {
        ReplicatedObject<TState> replica = ReplicaOf(node).Object;
        if (!IsDamaged(node) && (replica.Fault?.Message ?? replica.Warning) is { } mistake)
            throw new SimulationException($"Member {node.Id}: {mistake}");
        Look(replica, Checked);
    }

    /// <inheritdoc/>
    public sealed override string Fingerprint(SimulatedNode node)
    {
        ReplicatedObject<TState> replica = ReplicaOf(node).Object;
        if (IsDamaged(node))
            RevealDamage(node);
        return Look(replica, Fingerprint) ?? FormattableString.Invariant($"no state on {node.Id} {replica.Fault?.Message}");
    }

    // Damage that keeps a replica from reading its store throws here, so that the simulator replaces the disk.
    internal static void RevealDamage(SimulatedNode node)
    {
        using MvccReadTransaction view = ((KeyValueStateMachine)node.Machine!).Store.BeginRead();
        view.TryHash(0, out _);
        view.Range(Machine.Queries.Range(KeyRange.All, RangeOptions.Default));
    }

    // All is on one thread, so a replica that can answer does so at once.
    private static string? Look(ReplicatedObject<TState> replica, Func<TState, string> query)
    {
        Task<string> asked = replica.QueryAsync(query, serializable: true).AsTask();
        return !asked.IsCompleted || asked.Exception?.InnerException is RaftKvException ? null : asked.GetAwaiter().GetResult();
    }

    private string Checked(TState state)
    {
        Check(state);
        return "";
    }

    private Replica ReplicaOf(SimulatedNode node)
    {
        ArgumentNullException.ThrowIfNull(node);
        if (_replicas.TryGetValue(node.Id, out Replica? known) && known.Requests == node.Requests)
            return known;
        KeyValueStore store = KeyValueStore.Over(node.Requests!, (KeyValueStateMachine)node.Machine!, Limits);
        return _replicas[node.Id] = new Replica(node.Requests!, store, Open(store));
    }

    // Ends with the answer, or when the member's process is gone. A member whose state the simulator has distorted is not blamed for it.
    private async Task<bool> TryAsync(SimulatedNode node, Func<Replica, Task> act)
    {
        if (!node.IsWorking)
            return false;
        StateTrust trust = Trust(node);
        TaskCompletionSource over = new();
        void End() => over.TrySetResult();
        node.Gone += End;
        Task asked = act(ReplicaOf(node));
        _ = asked.ContinueWith(_ => End(), CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
        await over.Task.ConfigureAwait(false);
        node.Gone -= End;
        if (asked.Exception?.InnerException is not (null or RaftKvException or CompactedException) && trust.IsGiven)
            await asked.ConfigureAwait(false);
        return asked.IsCompletedSuccessfully;
    }

    private sealed record Replica(IRaftNode Requests, KeyValueStore Store, ReplicatedObject<TState> Object);
}
