using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Scenarios;

/// <summary>Defines a simulation's state machine, client actions and invariants. Each run needs a new instance.</summary>
/// <remarks>
/// Everything runs on one thread. Await only a member's requests and <see cref="DelayAsync"/>, because any other task leaves that thread and breaks
/// determinism.
/// </remarks>
public abstract class Workload
{
    private ScenarioRunner? _runner;

    /// <summary>The members, in ascending order of ID.</summary>
    private protected IReadOnlyList<SimulatedNode> Nodes =>
        Runner.Cluster.Nodes is [.., { IsWitness: true }] allNodes ? [.. allNodes.SkipLast(1)] : Runner.Cluster.Nodes;

    /// <summary>Virtual time since the run began.</summary>
    /// <value>Microseconds.</value>
    protected long NowMicros => Runner.Cluster.NowMicros;

    /// <summary>The oldest command format that the state machine supports, like <see cref="NodeOptionsBase.FormatMin"/> in production.</summary>
    /// <value>1 to 65,535; default 1.</value>
    protected virtual int FormatMin => 1;

    /// <summary>The newest command format that the state machine supports, like <see cref="NodeOptionsBase.FormatMax"/> in production.</summary>
    /// <value>At least <see cref="FormatMin"/>, which is the default.</value>
    /// <remarks>Scenarios upgrade members from the oldest format to the newest. <see cref="Command.Format"/> is always within this range.</remarks>
    protected virtual int FormatMax => FormatMin;

    private ScenarioRunner Runner => _runner ?? throw new InvalidOperationException("The workload was used before a simulation run started it.");

    /// <summary>Opens a member's machine in its directory; called at every start of the member.</summary>
    internal abstract IStateMachine Open(NodeId member, IStorageDirectory directory);

    /// <summary>Closes what <see cref="Open"/> opened, after the member has stopped or failed to start. Its disk is no longer usable.</summary>
    internal virtual void Close(NodeId member, IStateMachine machine)
    {
    }

    /// <summary>The client actions at the start of a run, each as <c>client member action</c>.</summary>
    internal virtual IEnumerable<string> Prologue(int members) => [];

    /// <summary>Generates a client action, as <c>client member action</c>. A client that is still busy skips it.</summary>
    /// <param name="random">The random number generator. Do not use any other.</param>
    /// <param name="members">How many members there are.</param>
    /// <param name="number">The action's number in the scenario, from 1. Use it to create unique values.</param>
    internal abstract string Draw(SplittableRandom random, int members, long number);

    /// <summary>Runs an action, and completes when the client has its response.</summary>
    /// <param name="client">The client's name.</param>
    /// <param name="node">The member that the client calls.</param>
    /// <param name="words">The action.</param>
    /// <param name="random">The random number generator for this action.</param>
    internal abstract Task ActAsync(string client, SimulatedNode node, string words, SplittableRandom random);

    /// <summary>Throws if a member's state machine violates an invariant. It is called after the member has applied entries.</summary>
    internal virtual void Check(SimulatedNode node)
    {
    }

    /// <summary>Writes and reads through a member that has a quorum, to check liveness. It must eventually succeed.</summary>
    /// <returns>Whether it succeeded. If not, it is called again.</returns>
    internal abstract Task<bool> ProbeAsync(SimulatedNode node);

    /// <summary>Attempts any write through a member, to add an entry to the log. It need not succeed.</summary>
    internal virtual Task WriteAsync(SimulatedNode node) => Task.CompletedTask;

    /// <summary>Whether the workload has fully recovered from the faults, for example whether its watches have caught up.</summary>
    public virtual bool IsSettled() => true;

    /// <summary>Returns a short summary of the whole state. It must be identical on all members at the end of a run.</summary>
    internal abstract string Fingerprint(SimulatedNode node);

    /// <summary>Checks the whole run, and returns one message for each violation.</summary>
    public virtual IReadOnlyList<string> Judge() => [];

    /// <summary>Whether <see cref="Judge"/> reached its limit without a verdict. Too many undecided runs fail the simulation.</summary>
    /// <value>Default false.</value>
    public virtual bool IsUndecided { get; protected set; }

    /// <summary>Whether a member's stored state was damaged. The member may then reject reads, but must never return wrong data.</summary>
    private protected bool IsDamaged(SimulatedNode node) => Runner.IsDamaged(node);

    /// <summary>Starts tracking whether a member's responses can be trusted.</summary>
    internal ResponseTrustTracker CreateTrustTracker(SimulatedNode node) => Runner.CreateTrustTracker(node);

    /// <summary>Lets virtual time pass.</summary>
    /// <param name="micros">Microseconds.</param>
    protected Task DelayAsync(long micros) => Runner.DelayAsync(micros);

    /// <inheritdoc cref="DelayAsync"/>
    internal Task PauseAsync(long micros) => DelayAsync(micros);

    /// <summary>The cluster of the run.</summary>
    internal SimulatedCluster Cluster => Runner.Cluster;

    /// <summary>Fails the run if a task that nobody awaits throws.</summary>
    internal void FailRunOnError(Task task) => Runner.FailRunOnError(task);

    /// <summary>
    /// Whether some seeds use <see cref="ProgressScenarioGenerator"/>. The workload must then support the actions <c>bulk</c> and <c>verify</c>.
    /// </summary>
    internal virtual bool UsesProgressScenarios => false;

    /// <summary>Whether a run fails if another thread schedules an event. A user's workload may do that while the run waits for it.</summary>
    internal virtual bool RunsOnOneThread => false;

    /// <inheritdoc cref="ScenarioRunner.SlowDiskTimeoutMicros"/>
    internal long SlowDiskTimeoutMicros => Runner.SlowDiskTimeoutMicros;

    /// <inheritdoc cref="ProgressUnderFaultsChecker.OnDamageFound"/>
    internal void OnDamageFound(SimulatedNode node, Func<bool> isRepaired) => Runner.OnDamageFound(node, isRepaired);

    /// <summary>Adds steps to a generated scenario.</summary>
    internal virtual Scenario ExtendScenario(Scenario scenario) => scenario;

    /// <summary>Called after each batch of a member that stores data, unless the simulation has damaged or ever distorted its state.</summary>
    internal virtual void OnIntactBatchApplied(SimulatedNode node)
    {
    }

    /// <summary>Lets the workload observe the cluster, at a fixed interval and after every fault.</summary>
    /// <param name="fault">The step that has just run, or null.</param>
    internal virtual void ObserveCluster(string? fault)
    {
    }

    /// <summary>Announces a member's shutdown. Completes when the member has handed over its roles.</summary>
    internal virtual Task PrepareStopAsync(SimulatedNode node, TimeSpan gracePeriod) => Task.CompletedTask;

    /// <summary>Stops the application's background work on a member that shuts down.</summary>
    internal virtual Task DrainBeforeShutdownAsync(SimulatedNode node) => Task.CompletedTask;

    /// <summary>Stops a member whose application has drained.</summary>
    internal virtual Task StopMemberAsync(SimulatedNode node)
    {
        node.Stop();
        return Task.CompletedTask;
    }

    /// <summary>Attempts a write. Returns its revision, 0 if the workload has no revisions or may refuse writes, and null if it failed.</summary>
    internal virtual Task<long?> TryWriteAsync(SimulatedNode node) => Task.FromResult<long?>(0);

    /// <summary>The newest revision in a backup. Null unless backups are on, and nothing has kept them from being saved.</summary>
    internal virtual long? GetBackedUpRevision() => null;

    /// <summary>Returns the members and former members that an erasure would name, or null if the workload has no erasures.</summary>
    internal virtual Task<NodeId[]?> ListMembersWithCopiesAsync(SimulatedNode node) => Task.FromResult<NodeId[]?>(null);

    /// <inheritdoc cref="Scenario.CacheBytes"/>
    internal long CacheBytes => Runner.CacheBytes;

    /// <summary>Whether the workload is completing its work after the faults. It has its own deadline for that.</summary>
    internal virtual bool IsFinishingAfterFaults => false;

    /// <summary>What <see cref="IsSettled"/> last waited for, or null.</summary>
    internal string? AwaitedCondition { get; set; }

    /// <inheritdoc cref="Scenario.StoreFeatures"/>
    internal StoreFeatures StoreFeatures => Runner.StoreFeatures;

    /// <summary>Whether any member's state has been silently corrupted in this run.</summary>
    internal bool HasAnyMemberEverDiverged => Runner.HasAnyMemberEverDiverged;

    /// <summary>The length of a tick on an accurate clock.</summary>
    internal long TickMicros => Runner.Cluster.Options.TickMicros;

    /// <summary>Returns the log formats that a build supports. Every build that has <c>Peers</c> can store a group identity.</summary>
    internal LogFormatRange FormatsOfBuild(int build)
    {
        LogFormatRange formats = SimulatedBuildCatalog.SupportedFormatsOf(build, FormatMin, FormatMax);
        int libraryFormat = Math.Max(formats.Max.Library, Raft.Membership.ConfigurationCodec.IdentityFormat);
        return Runner.UsesPeers ? new LogFormatRange(formats.Min, formats.Max with { Library = libraryFormat }) : formats;
    }

    /// <summary>Returns the first build that supports exactly these formats.</summary>
    internal int BuildOf(LogFormatRange formats) =>
        Enumerable.Range(SimulatedBuildCatalog.FirstBuild, SimulatedBuildCatalog.LastBuild).First(build => FormatsOfBuild(build) == formats);

    internal WorkloadHooks CreateHooks() => new()
    {
        FormatsOfBuild = FormatsOfBuild,
        BuildOf = BuildOf,
        FailRunOnError = FailRunOnError,
        PauseAsync = PauseAsync,
        PrepareStopAsync = PrepareStopAsync,
        DrainBeforeShutdownAsync = DrainBeforeShutdownAsync,
        StopMemberAsync = StopMemberAsync,
        TryWriteAsync = TryWriteAsync,
        GetBackedUpRevision = GetBackedUpRevision,
        ListMembersWithCopiesAsync = ListMembersWithCopiesAsync,
    };

    internal void AttachRunner(ScenarioRunner runner) => _runner = runner;
}
