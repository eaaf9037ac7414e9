using RaftKv.Node;
using RaftKv.Node.Driver;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Wal;

namespace RaftKv.Testing.World;

/// <summary>Connects a running group to the simulation's checks, and applies the member's memory limit.</summary>
internal sealed class SimulationNodeTestHooks(SimulatedCluster cluster, SimulatedNode node, SimulatedProcess process) : INodeTestHooks
{
    private readonly ReadyDurabilityChecker _durabilityChecker = new(node.Id);
    private bool _isNewDriver;

    /// <summary>The core of the current driver.</summary>
    public RaftCore Core { get; private set; } = null!;

    // It uses other bits than the log's identity, with which it is combined. A forced cluster's new disks differ from all of the former's.
    public (NodeId Member, ulong Incarnation) NewIdentity =>
        (node.Id, (ulong)((1L << (cluster.Options.ForcedClusterId is null ? 62 : 61)) | (node.BootNumber << 46) | (node.Id.Value << 16)));

    public long LogOpenId => node.BootNumber;

    public EnvelopePool EnvelopePool { get; } = new(poisons: true);

    public int? MessageBytesMax => cluster.Options.MessageBytesMax;

    public bool IgnoresDataGaps => node.IgnoresDataGaps;

    public WalOptions Intercept(WalOptions options) => cluster.Options.WalOptionsFor(node.Id, node.BootNumber);

    public IStateMachine Intercept(IStateMachine machine) => new InvariantCheckingStateMachine(machine, node, cluster.InvariantChecker, this);

    public INodeObserver Intercept(INodeObserver observer, RaftCore core, NodeDriverOptions options)
    {
        // A new core has lost the volatile state of the previous one, as after a crash.
        cluster.InvariantChecker.OnCrashed(node.Id);
        (Core, _isNewDriver) = (core, true);
        (node.DiskIncarnation, node.IsAwaitingRebuild) = (options.Incarnation, options.IsDistrusted);
        if (options.IsDistrusted)
            RunCheck(() => cluster.OnStateEvent?.Invoke(node, StateMachineEventKind.StartedDistrusted));
        return new CheckingNodeObserver(cluster, node, this, observer);
    }

    public EntryLimits Intercept(in EntryLimits limits)
    {
        long windowBytes = Math.Min(limits.WindowBytes, cluster.Options.EntryWindowBytes);
        return node.Conditions.EntryBytesMax is { } entryBytesMax
            ? new EntryLimits(Math.Min(windowBytes, entryBytesMax), Math.Clamp(entryBytesMax, 1, limits.ApplyBytes), entryBytesMax)
            : limits with { WindowBytes = windowBytes };
    }

    public void BeforePersist(Ready ready) => _durabilityChecker.TrackReady(ready);

    public void BeforeWorkerPostsInput(NodeInput input)
    {
        switch (input)
        {
            case PersistedInput persistedInput:
                TraceEvent("wrote up to Ready", persistedInput.ReadyNumber);
                cluster.ActiveCheckers.Add(typeof(ReadyDurabilityChecker));
                RunCheck(() => _durabilityChecker.VerifyPersistedUpTo(persistedInput.ReadyNumber, process.Log));
                break;
            case AppliedInput appliedInput:
                TraceEvent("applied", appliedInput.Through.Index.Value);
                node.LastBatchEnd = appliedInput.Through.Index;
                RunCheck(() => cluster.OnBatchApplied?.Invoke(node));
                break;
            case StateFetchedInput:
                node.BeforeSnapshotInstall?.Invoke();
                break;
            case MachineInstalledInput:
                TraceEvent("installed");
                RunCheck(() => cluster.OnStateEvent?.Invoke(node, StateMachineEventKind.Replaced));
                break;
            default:
                break;
        }
    }

    public void BeforeDriverHandlesInput(NodeInput input)
    {
        if (process.HasEnded)
            return;
        if (!SimulatedScheduler.IsInSchedulerContext)
        {
            cluster.FirstViolation ??= new SimulationException($"The Raft loop of member {node.Id} is running outside the simulated scheduler, "
                + "so a caller's continuation could run inline in the loop.");
        }
        if (_isNewDriver && process.Driver.StopReason is null)
            RunCheck(() => cluster.InvariantChecker.CheckFormatSupported(node, Core.Status.Configuration));
        _isNewDriver = false;
        if (input is BootstrapInput bootstrap)
            cluster.InvariantChecker.RecordFormat(bootstrap.InitialConfiguration.Format);
        cluster.InvariantChecker.ElectionChecker.OnInput(node.Id, Core, input);
        // A leader lease would answer without a round too.
        if (!cluster.Options.LeaseReads)
            cluster.ReadShortcuts.OnInput(Core, input);
    }

    public void TraceEvent(string description, long number = 0)
    {
        if (!process.HasEnded)
            cluster.TraceEvent(node.Id, description, number);
    }

    /// <summary>
    /// Runs a check from inside the runtime. The runtime would turn an exception into a stopped member, so a violation is saved and thrown at the end
    /// of the step. A storage failure during the check still stops the member.
    /// </summary>
    public void RunCheck(Action check)
    {
        if (process.HasEnded)
            return;
        try
        {
            check();
        }
        catch (Exception violation) when (violation is not (StorageException or RaftKvException))
        {
            cluster.FirstViolation ??= violation;
        }
    }
}
