using System.Diagnostics.CodeAnalysis;
using RaftKv.Node;
using RaftKv.Node.Driver;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Persistence;
using RaftKv.Node.Start;
using RaftKv.Node.Threads;
using RaftKv.Node.Transport;
using RaftKv.Node.Workers;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;
using RaftKv.Storage;
using RaftKv.Storage.Wal;

namespace RaftKv.Testing.World;

/// <summary>
/// One run of a member: the production runtime with a simulated scheduler, disk and network. Once the run is over, none of its jobs and timers
/// runs, and nothing that it does is visible outside.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "A process can be killed, which disposes of nothing. Its parts hold only simulated resources.")]
internal sealed class SimulatedProcess
{
    private readonly SimulatedCluster _cluster;
    private readonly SimulatedNode _node;
    private readonly SimulationNodeTestHooks _testHooks;
    private readonly HostRuntime _host;
    private readonly GroupRuntime _mainGroup;
    private readonly Queue<Action> _deferredWork = new();
    private TransportSetup _transportSetup = null!;
    private bool _hasEnded;

    /// <summary>Opens what the member's disk holds.</summary>
    /// <param name="cluster">The cluster.</param>
    /// <param name="node">The member.</param>
    /// <param name="isInitialMember">Whether the member bootstraps the cluster if its disk is empty. Otherwise it waits to be added.</param>
    /// <param name="random">The source of all of the run's random choices.</param>
    public SimulatedProcess(SimulatedCluster cluster, SimulatedNode node, bool isInitialMember, SplittableRandom random)
    {
        (_cluster, _node) = (cluster, node);
        Scheduler = new SimulatedProcessScheduler(cluster, node, this, random.Fork("scheduler"));
        _testHooks = new SimulationNodeTestHooks(cluster, node, this);
        SimulatedLogStore? logStore = null;
        RaftNodeOptions options = cluster.Options.CreateNodeOptions(node, isInitialMember, Scheduler, _testHooks, setup =>
        {
            _transportSetup = setup;
            return Transport = cluster.Options.Peers is null
                ? new SimulatedTransport(cluster, node, this)
                : new SimulatedPeersTransport(cluster, node, this, random.Fork("probes"));
        }, node.UsesCustomLogStore ? _ => logStore = new SimulatedLogStore(node.Disk.Root) : null);
        _host = MemberStarter.OpenHost(options);
        logStore?.CheckLossWasDetected(_host.Log);

        // A meter stays registered until it is disposed of, and would keep every simulated process alive. ApplicationFaults disposes of it later.
        if (cluster.Options.ApplicationFaults is null)
            _host.Metrics.Dispose();
        try
        {
            _mainGroup = MemberStarter.OpenGroup(
                _host, default, options.ConfiguredMembersOrSelf(), options, store => Machine = OpenMachine(store), ownsHost: true);
            ConfigurationAtStart = Core.Status.Configuration;
            RaftNode = new SimulatedRaftNode(cluster, node, this, new RaftNode(options, _mainGroup), random.Fork("requests"));
            RaftNodeOptions optionsWithoutTestHooks = cluster.Options.CreateNodeOptions(
                node, isInitialMember, Scheduler, testHooks: null, openTransport: null);
            HostGroups = cluster.Options.PlacesGroups ? new HostGroupTable(_host, optionsWithoutTestHooks) : null;
            for (int groupNumber = 0; isInitialMember && groupNumber < cluster.Options.ExtraGroupCount; groupNumber++)
            {
                ExtraGroups.Add(
                    new ExtraRaftGroupWorkload(groupNumber, cluster, node, _host, optionsWithoutTestHooks, random.Fork($"group {groupNumber}")));
            }
        }
        catch
        {
            // A host that has listened first has a running timer.
            _hasEnded = true;
            throw;
        }
        if (ExtraGroups.Count > 0 || HostGroups is not null)
            _host.PrepareForManyGroups();
    }

    public List<ExtraRaftGroupWorkload> ExtraGroups { get; } = [];

    /// <summary>The groups of a <see cref="GroupPlacementWorkload"/>, or null if the scenario has none.</summary>
    public HostGroupTable? HostGroups { get; }

    public HostRuntime Runtime => _host;

    public NodeDriver Driver => _mainGroup.Driver;

    public IStateMachine Machine { get; private set; } = null!;

    public Configuration ConfigurationAtStart { get; }

    public SimulatedTransport Transport { get; private set; } = null!;

    public DiscoveryWorker? Discovery => _host.Discovery;

    public ClusterIdentityTracker IdentityTracker => _host.IdentityTracker;

    public RaftCore Core => _testHooks.Core;

    public WriteAheadLog Log => _host.Log;

    public RaftNodeOptions Options => _host.Options;

    public SimulatedRaftNode RaftNode { get; }

    public SimulatedProcessScheduler Scheduler { get; }

    /// <summary>The memory pool for proposals. Returned memory is overwritten, to expose any use after release.</summary>
    public EnvelopePool? EnvelopePool => _mainGroup.EnvelopePool;

    public bool IsPaused { get; private set; }

    /// <summary>Whether the process has ended. If the power fails during a job, the rest of the job still runs, but must have no effect.</summary>
    public bool HasEnded => _hasEnded || _node.Disk.IsOff;

    public bool ServesSnapshots => Machine is ISnapshotSource || (Machine is ISnapshotMachine && Driver.StopReason is null);

    public void Start()
    {
        _cluster.TraceEvent(_node.Id, "start");
        _cluster.OnStateEvent?.Invoke(_node, StateMachineEventKind.Opened);
        _host.Start();
        _mainGroup.Start();
        ExtraGroups.ForEach(static group => group.Start());
        Scheduler.RunQueuedJobsNow(ExecutorKind.Loop);
    }

    public void Terminate()
    {
        _hasEnded = true;
        RaftNode.OnProcessEnded();
    }

    /// <summary>Writes what is queued for the log, and closes it.</summary>
    public void CloseLog()
    {
        if (!_node.Conditions.DiskHangs)
            Scheduler.RunQueuedJobsNow(ExecutorKind.Log);
        _host.Log.Dispose();
    }

    public void CheckDurableBeforeSend(Message message) => _testHooks.RunCheck(() =>
    {
        if (DurableBeforeSendChecker.Verify(message, _host.Log))
            _cluster.ActiveCheckers.Add(typeof(DurableBeforeSendChecker));
    });

    public void Pause()
    {
        if (!IsPaused)
            _cluster.TraceEvent(_node.Id, "pause");
        IsPaused = true;
    }

    public void Resume()
    {
        if (!IsPaused)
            return;
        _cluster.TraceEvent(_node.Id, "resume");
        IsPaused = false;
        while (!IsPaused && _deferredWork.TryDequeue(out Action? work))
            RunUnlessEnded(work);
    }

    /// <summary>Makes the driver handle an input before this method returns, even during a pause.</summary>
    public void HandleInputNow(NodeInput input) => RunUnlessEnded(() =>
    {
        _mainGroup.Post(input);
        Scheduler.RunQueuedJobsNow(ExecutorKind.Loop);
    });

    /// <summary>Posts an input to the loop. A paused process gets it when it resumes.</summary>
    public void PostInput(NodeInput input) => RunOrDefer(() => _mainGroup.Post(input));

    /// <inheritdoc cref="PostInput(NodeInput)"/>
    public void PostInput(GroupId group, NodeInput input) => RunOrDefer(() => _host.Loop.Post(group, input));

    /// <summary>Delivers a message. A paused process gets it when it resumes.</summary>
    public void Receive(Message message) => RunOrDefer(() => _ = _transportSetup.Receiver.ReceiveAsync([message], CancellationToken.None).AsTask());

    /// <inheritdoc cref="Receive"/>
    public void ReceiveUrgentCopy(Message message) => RunOrDefer(() => ((IUrgentReceiver)_transportSetup.Receiver).ReceiveUrgentCopies([message]));

    /// <summary>Delivers a datagram. A paused process gets it when it resumes.</summary>
    public void ReceiveDatagram(NodeId from, GroupId group, ReadOnlyMemory<byte> datagram) =>
        RunOrDefer(() => _transportSetup.Receiver.DatagramHeard(from, group, datagram));

    /// <summary>Opens a snapshot for another member. For tests of the transport alone, the state machine may serve one itself.</summary>
    public void OpenSnapshot(GroupId group, LogPosition atLeast, Action<ISnapshotReader?> onOpened, Action onFailed) => RaftNode.CallInProcess(
        () => Machine is ISnapshotSource source
            ? new ValueTask<ISnapshotReader?>(source.Open(group, atLeast))
            : new ValueTask<ISnapshotReader?>(((HostSnapshotSource)_transportSetup.Snapshots).OpenAsync(group, atLeast)),
        WriteOutcome.NotApplied,
        reader =>
        {
            // The result arrives in a later event. A reader must not outlive its process.
            if (HasEnded)
                onFailed();
            else
                onOpened(reader);
        },
        _ => onFailed());

    /// <summary>Runs work now, or when a paused process resumes. The work is dropped if the process ends first.</summary>
    public void RunOrDefer(Action work)
    {
        if (IsPaused)
            _deferredWork.Enqueue(work);
        else
            RunUnlessEnded(work);
    }

    private void RunUnlessEnded(Action work)
    {
        if (!HasEnded)
            work();
        if (!_hasEnded && _node.Disk.IsOff)
            _node.Crash();
    }

    // Reports a lost state like a damaged one. Its automatic rebuild would otherwise hide a log that was released too early.
    private IStateMachine OpenMachine(EntryStore store)
    {
        IStateMachine machine = OpenMachineFiles(store);
        if (store.Replacement.CompareState(_node.Id, machine.Applied) == StateCondition.BehindLog)
        {
            string description = $"the state ends at {machine.Applied}, but the log begins after {store.Base}";
            _cluster.TraceEvent(_node.Id, description);
            _cluster.OnStateQuarantined?.Invoke(_node, new StorageCorruptException(DataDirectoryNames.StoreFolder, 0, description));
        }
        return machine;
    }

    // The member opens the files a second time only after it has set the damaged ones aside.
    private IStateMachine OpenMachineFiles(EntryStore store)
    {
        StorageCorruptException? damage = null;
        return _host.CreateStateMachineFactory(default, files =>
        {
            if (damage is not null)
            {
                _cluster.TraceEvent(_node.Id, $"sets its machine's files aside: {damage.Message}");
                _cluster.OnStateQuarantined?.Invoke(_node, damage);
            }
            try
            {
                return _cluster.Options.OpenMachine(_node.Id, files);
            }
            catch (StorageCorruptException error)
            {
                damage = error;
                throw;
            }
        })(store);
    }
}
