using System.Globalization;
using RaftKv.Node;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Testing.Network;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Scenarios;

/// <summary>
/// The scenario steps that inject and repair faults. Members are numbered from 1. A step that does not apply at its time does nothing, so any subset
/// of a scenario's steps is a valid scenario. The word <c>leader</c> can replace a member's number.
/// </summary>
/// <remarks>
/// <code>
/// Processes
///   crash n           cut the power; unflushed writes are lost or torn
///   kill n            kill the process; unflushed writes are kept
///   stop n            stop gracefully
///   restart n micros  shut down as a host does (GracefulRestarter), and start again after that downtime
///   start n           start or restart, as a supervisor does
///   revive            start every member that is down
///   pause n, resume n
///   transfer n        transfer leadership away from n
///   power n k         cut the power at the k-th disk change from now
///   storepower n k    the same, counting only operations on the state machine's files
///   flushpower n k    the same, counting only flushes of those files
///   installpower k    the same for the next member that installs a snapshot, counting from then
/// Clocks and memory
///   clock n p         ticks take p percent of their normal time
///   jump n t          deliver t ticks at once
///   wallclock n micros    set how far the time of day is ahead; a negative number sets it behind
///   memory n bytes    limit the memory for entries, separately for those kept, being applied and being written
///   room n            remove that limit
/// Network
///   isolate n         cut all links of n
///   cut a b           cut the link from a to b, in that direction only
///   part bits         partition the members in the bit mask from the others
///   clog a b          hold back the messages from a to b
///   reject a b        a firewall rejects the traffic between a and b
///   breakmain a b, breakurgent a b    lose what one of the two connections from a to b carries
///   stallmain a b, stallurgent a b    hold that back
///   mend              heal the faults above
///   refuse a b        refuse one connection from a to b, although b is running
///   weather loss repeat late corrupt delay    four probabilities per mille, and the maximum delay in microseconds
///   narrow n rate     limit the links of n to this many bytes per second, until the final healing
///   bandwidth n rate  the same, but with a rate that is enough for a healthy member
/// Disks
///   slow n micros     set the maximum duration of a disk job
///   flush n micros    make every flush of the log that much longer, until the final healing
///   throttle n rate   limit the writes of the log to this many bytes per second, until the final healing
///   hang n, unhang n  block and unblock the writes of the log
///   fill n, empty n   make the disk full, and free it again
///   flushfails n, writefails n    fail the next flush or write
/// Damage
///   loses n, strays n    silently lose or misdirect the next write to the state machine's files
///   rot n place          flip a bit in those files
///   logloses n, logstrays n, logrot n place    the same for the log, where the damage is detectable
///   distort n bit        flip a bit of the next command before it is applied, if the members compare their states
///   logdeleted n, statedeleted n    delete the files of the log, or of the state machine
///   wipe n               replace the disk with an empty one
///   copy n, restore n    copy the disk, and later roll it back to the copy
///   volume n             switch to an empty disk regardless of the fault tracker, and back at the next such step; never generated
/// Membership and builds
///   come, learner     add a new node as a member, or as a learner
///   witness           add a new node as a witness; it must be the last node, and the fault tracker does not know that it has no data
///   leave n, replace n, demote n, promote n
///   upgrade n, downgrade n    restart the process with the next or the previous build
///   activate          activate the newest log format that every member supports, if that is not automatic
/// </code>
/// With <c>Peers</c>, <see cref="DeploymentStepRunner"/> runs the membership steps, and has more.
/// <see cref="ApplicationFaults"/> runs the step <c>throw</c>, and <see cref="GroupPlacementWorkload"/> the step <c>group</c>.
/// </remarks>
internal sealed class FaultInjector
{
    private readonly SimulatedCluster _cluster;
    private readonly FaultTracker _faultTracker;
    private readonly DataDamageInjector _damageInjector;
    private readonly MembershipStepRunner _membershipStepRunner;
    private readonly GracefulRestarter _restarter;
    private readonly WorkloadHooks _workload;
    private readonly List<DiskFaultPlan> _diskFaultPlans = [];

    // The newest build that was installed on any member. The final healing upgrades all members to it.
    private int _newestInstalledBuild;

    public FaultInjector(SimulatedCluster cluster, FaultTracker faultTracker, WorkloadHooks workload)
    {
        _cluster = cluster;
        _workload = workload;
        _faultTracker = faultTracker;
        _membershipStepRunner = new MembershipStepRunner(cluster, faultTracker);
        _restarter = new GracefulRestarter(cluster, workload, CancelCrashesAndStart);
        Deployment = faultTracker.UsesPeers ? new DeploymentStepRunner(cluster, faultTracker, workload, _restarter, CancelCrashesAndStart) : null;
        _damageInjector = new DataDamageInjector(cluster, faultTracker, Deployment);
        _newestInstalledBuild = _workload.BuildOf(cluster.Options.Formats);
        GetDiskFaultPlan(cluster.Nodes[0]);
    }

    /// <summary>Runs the steps of a cluster with <c>Peers</c>. Null for configured members.</summary>
    public DeploymentStepRunner? Deployment { get; }

    /// <summary>Whether a newer log format was ever requested.</summary>
    public bool WasFormatActivationRequested { get; private set; }

    /// <summary>Receives the member that an <c>installpower</c> step hits, which is unknown when the step runs.</summary>
    public Action<NodeId>? OnPowerCutDuringInstall { get; init; }

    /// <summary>Runs a step in which the word <c>leader</c> has been replaced by a number.</summary>
    /// <exception cref="FormatException">The text is not a valid fault step.</exception>
    public void RunStep(string step)
    {
        string[] parts = step.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        long[] arguments = [.. parts.Skip(1).Select(number => long.Parse(number, CultureInfo.InvariantCulture))];
        if (Deployment?.TryRunStep(parts[0], arguments) != true)
            RunStep(step, parts[0], arguments);
    }

    private void RunStep(string step, string name, long[] arguments)
    {
        switch (name, arguments)
        {
            case ("mend", []):
                _cluster.Network.Heal();
                break;
            case ("come", []):
                _membershipStepRunner.AddMember();
                break;
            case ("learner", []):
                _membershipStepRunner.AddMember(asLearner: true);
                break;
            case ("witness", []):
                _membershipStepRunner.AddWitness();
                break;
            case ("activate", []):
                ActivateNewestLogFormat();
                break;
            case ("revive", []):
                foreach (SimulatedNode node in _cluster.Nodes.Where(node => !node.IsUp))
                    CancelCrashesAndStart(node);
                break;
            case ("installpower", [var operationsUntilCrash]):
                foreach (SimulatedNode node in _cluster.Nodes)
                    node.BeforeSnapshotInstall = () => CutPowerDuringInstall(node, operationsUntilCrash);
                break;
            case ("weather", [var lossPerMille, var duplicatePerMille, var latePerMille, var corruptPerMille, var delayMicrosMax]):
                _cluster.Network.Faults = CreateNetworkFaults(lossPerMille, duplicatePerMille, latePerMille, corruptPerMille, delayMicrosMax);
                break;
            case ("part", [var memberMask]):
                Partition(memberMask);
                break;
            case ("cut", [var from, var to]):
                _cluster.Network.Cut(GetId(from), GetId(to));
                break;
            case ("reject", [var first, var other]) when NodeExists(first) && NodeExists(other):
                _cluster.Network.RejectConnections(GetId(first), GetId(other));
                break;
            case ("refuse", [var member, var peer]) when NodeExists(member):
                GetNode(member).PostInput(new PeerGoneInput(GetId(peer)));
                break;
            case ("narrow" or "bandwidth", [var member, var bytesPerSecond]):
                _cluster.Network.BandwidthLimiter.SetLimit(new NodeId(member), bytesPerSecond);
                break;
            case ("breakmain" or "breakurgent" or "stallmain" or "stallurgent", [var from, var to]):
                _cluster.Network.SetConnectionFault(
                    GetId(from), GetId(to), isUrgent: name is "breakurgent" or "stallurgent",
                    name is "breakmain" or "breakurgent" ? ConnectionFault.Broken : ConnectionFault.Stalled);
                break;
            case ("clog", [var from, var to]):
                _cluster.Network.Clog(GetId(from), GetId(to));
                break;
            case (var verb, [var member]) when NodeExists(member):
                ApplyStepToMember(verb, GetNode(member), GetDiskFaultPlan(GetNode(member)));
                break;
            case (var verb, [var member, var number]) when NodeExists(member):
                ApplyStepToMember(verb, GetNode(member), GetDiskFaultPlan(GetNode(member)), number);
                break;
            case (_, [> 0 and var absentMemberId, ..]) when absentMemberId > _cluster.Options.Members:
                break;
            default:
                throw new FormatException($"'{step}' is not a valid fault for a cluster of {_cluster.Options.Members} members.");
        }
    }

    /// <summary>Requests the newest log format that every member supports, as an operator does after a rolling upgrade.</summary>
    public void ActivateNewestLogFormat()
    {
        WasFormatActivationRequested = true;
        _membershipStepRunner.ActivateNewestLogFormat();
    }

    /// <summary>Clears all faults of a member, and makes sure that it runs the newest build.</summary>
    /// <remarks>An <c>installpower</c> fault stays armed, because most snapshots are sent when absent members return.</remarks>
    public void HealAndUpgrade(SimulatedNode node)
    {
        GetDiskFaultPlan(node).CancelScheduledFaults();
        node.CommandCorruptor = null;
        node.Disk.CapacityBytes = long.MaxValue;
        node.Conditions.TickMicros = _cluster.Options.TickMicros;
        node.Conditions.DiskMicrosMax = _cluster.Options.DiskMicrosMax;
        node.Conditions.FlushDelayMicros = 0;
        node.Conditions.LogBytesPerSecond = null;
        node.Conditions.EntryBytesMax = null;
        node.EndHang();
        node.Resume();
        InstallBuild(node, _newestInstalledBuild);
        StartNode(node);
    }

    private static NetworkFaults CreateNetworkFaults(
        long lossPerMille, long duplicatePerMille, long latePerMille, long corruptPerMille, long delayMicrosMax) => new()
    {
        LossChance = lossPerMille / 1000.0,
        RepeatChance = duplicatePerMille / 1000.0,
        LateChance = latePerMille / 1000.0,
        CorruptChance = corruptPerMille / 1000.0,
        DelayMicrosMax = delayMicrosMax,
    };

    // A step for a member that was never added does nothing.
    private bool NodeExists(long memberId) => memberId >= 1 && memberId <= _cluster.Nodes.Count;

    private SimulatedNode GetNode(long memberId) => _cluster.NodeOrSuccessor(memberId);

    private NodeId GetId(long memberId) => NodeExists(memberId) ? GetNode(memberId).Id : new NodeId(memberId);

    private void ApplyStepToMember(string verb, SimulatedNode node, DiskFaultPlan diskFaultPlan)
    {
        switch (verb)
        {
            case "upgrade" or "downgrade":
                InstallBuild(node, _workload.BuildOf(node.Formats) + (verb == "upgrade" ? 1 : -1));
                break;
            case "crash" when node.IsUp:
                node.Crash();
                break;
            case "kill" when node.IsUp:
                node.Kill();
                break;
            case "start":
                CancelCrashesAndStart(node);
                break;
            case "stop" when node.IsWorking:
                node.Stop();
                break;
            case "transfer" when node.IsWorking:
                node.TransferLeadership();
                break;
            case "pause":
                node.Pause();
                break;
            case "resume":
                node.Resume();
                break;
            case "isolate":
                _cluster.Network.Isolate(node.Id, _cluster.Nodes.Select(other => other.Id));
                break;
            case "volume":
                node.SwapVolume();
                break;
            case "hang":
                node.Conditions.DiskHangs = true;
                break;
            case "room":
                node.Conditions.EntryBytesMax = null;
                break;
            case "unhang":
                node.EndHang();
                break;
            case "fill" or "empty":
                node.Disk.CapacityBytes = verb == "fill" ? node.Disk.UsedBytes : long.MaxValue;
                break;
            case "flushfails":
                diskFaultPlan.FailsNextFlush = true;
                break;
            case "writefails":
                diskFaultPlan.FailsNextWrite = true;
                break;
            case "crash" or "kill" or "stop" or "transfer":
                break;
            default:
                if (!_damageInjector.TryRunStep(verb, node, diskFaultPlan) && !_membershipStepRunner.TryRunMemberStep(verb, node.Id))
                    throw new FormatException($"'{verb} {node.Id}' is not a valid fault.");
                break;
        }
    }

    private void ApplyStepToMember(string verb, SimulatedNode node, DiskFaultPlan diskFaultPlan, long number)
    {
        switch (verb)
        {
            case "power":
                diskFaultPlan.CrashAtOperation = node.Disk.Operations + number;
                break;
            case "storepower":
                diskFaultPlan.StoreOperationsUntilCrash = number;
                break;
            case "flushpower":
                diskFaultPlan.StoreFlushesUntilCrash = number;
                break;
            case "clock":
                node.Conditions.TickMicros = _cluster.Options.TickMicros * number / 100;
                break;
            case "jump":
                node.JumpClock((int)number);
                break;
            case "wallclock":
                node.Conditions.WallClockAheadMicros = number;
                break;
            case "restart":
                _workload.FailRunOnError(_restarter.RestartAsync(node, number));
                break;
            case "memory":
                node.Conditions.EntryBytesMax = number;
                break;
            case "flush":
                node.Conditions.FlushDelayMicros = number;
                break;
            case "throttle":
                node.Conditions.LogBytesPerSecond = number;
                break;
            case "slow":
                node.Conditions.DiskMicrosMax = number;
                break;
            default:
                if (_damageInjector.TryRunStep(verb, node, diskFaultPlan, number))
                    break;
                throw new FormatException($"'{verb} {node.Id} {number}' is not a valid fault.");
        }
    }

    private void CutPowerDuringInstall(SimulatedNode installingNode, long operationsUntilCrash)
    {
        foreach (SimulatedNode node in _cluster.Nodes)
            node.BeforeSnapshotInstall = null;
        GetDiskFaultPlan(installingNode).CrashAtOperation = installingNode.Disk.Operations + operationsUntilCrash;
        OnPowerCutDuringInstall?.Invoke(installingNode.Id);
    }

    private void Partition(long memberMask)
    {
        foreach (SimulatedNode firstNode in _cluster.Nodes)
        {
            foreach (SimulatedNode otherNode in _cluster.Nodes)
            {
                if ((memberMask >> (int)(firstNode.Id.Value - 1) & 1) != (memberMask >> (int)(otherNode.Id.Value - 1) & 1))
                    _cluster.Network.Cut(firstNode.Id, otherNode.Id);
            }
        }
    }

    // A stopped member stays stopped, and runs the new build at its next start.
    private void InstallBuild(SimulatedNode node, int build)
    {
        node.Formats = _workload.FormatsOfBuild(build);
        _newestInstalledBuild = Math.Max(_newestInstalledBuild, _workload.BuildOf(node.Formats));
        if (!node.IsUp || node.Formats == node.ProcessSupportedFormats)
            return;
        node.Kill();
        StartNode(node);
    }

    // Starts a member, and cancels the power failures that were scheduled by operation count. One scheduled by flush count stays, because a start
    // performs few flushes.
    private void CancelCrashesAndStart(SimulatedNode node)
    {
        DiskFaultPlan diskFaultPlan = GetDiskFaultPlan(node);
        (diskFaultPlan.CrashAtOperation, diskFaultPlan.StoreOperationsUntilCrash) = (0, 0);
        StartNode(node);
    }

    // Like a supervisor, kills a faulted process before starting it again.
    private void StartNode(SimulatedNode node)
    {
        if (node.IsUp && !node.IsWorking)
            node.Kill();
        _ = GetDiskFaultPlan(node);
        if (node.IsRetired)
            return;
        try
        {
            node.Start();
        }
        catch (RaftKvException error) when (_faultTracker.IsDamaged(node.Id) && error.Error == RaftKvError.Storage)
        {
            _cluster.TraceEvent(node.Id, $"cannot start: {error.Message}");
        }
        if (node.StartFailure is { } failure && !IsFailureExpected(node, failure))
            throw new SimulationException($"Member {node.Id} cannot start although no disk fault was injected: {failure.Message}", failure);
    }

    // Returns a disk's fault plan, and creates the plans for new members.
    private DiskFaultPlan GetDiskFaultPlan(SimulatedNode node)
    {
        while (_diskFaultPlans.Count < _cluster.Nodes.Count)
        {
            _diskFaultPlans.Add(new DiskFaultPlan());
            _cluster.Nodes[_diskFaultPlans.Count - 1].Disk.Faults = _diskFaultPlans[^1].NextFault;
        }
        return _diskFaultPlans[(int)node.Id.Value - 1];
    }

    /// <summary>Replaces a disk that prevents its member from working, as an operator would.</summary>
    /// <returns>False if the fault tracker does not allow the disk to be wiped.</returns>
    public bool TryReplaceDisk(SimulatedNode node)
    {
        if (!_damageInjector.TryWipeDisk(node))
            return false;
        HealAndUpgrade(node);
        return true;
    }

    /// <summary>
    /// Whether a storage failure is expected, because the member's files were damaged, or its disk is full or has failed an operation.
    /// </summary>
    /// <param name="node">The member.</param>
    /// <param name="reason">
    /// The failure. Corruption is expected only after injected damage, because a failed operation leaves the files intact.
    /// </param>
    public bool IsFailureExpected(SimulatedNode node, StorageException? reason) => _faultTracker.AreFilesDamaged(node.Id)
        || (reason is not StorageCorruptException && (node.Disk.CapacityBytes != long.MaxValue || GetDiskFaultPlan(node).HasEverFailedOperation));
}
