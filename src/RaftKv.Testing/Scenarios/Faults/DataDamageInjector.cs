using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Wal;
using RaftKv.Testing.Disk;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Scenarios;

/// <summary>The scenario steps that damage a member's stored data, within the limits of the FaultTracker.</summary>
/// <remarks>
/// Only detectable damage is done to a log. The last batch is never damaged, because that would look like a write that a crash interrupted. No
/// replication protocol tolerates a member that has unknowingly lost what it acknowledged.
/// </remarks>
/// <param name="cluster">The cluster.</param>
/// <param name="faultTracker">Decides how much damage the cluster tolerates.</param>
/// <param name="deployment">Replaces lost replicas, or null without <c>Peers</c>.</param>
internal sealed class DataDamageInjector(SimulatedCluster cluster, FaultTracker faultTracker, DeploymentStepRunner? deployment)
{
    private const string StoreFile = "store/store.db";
    private const string LogDirectory = "wal";

    // A working member learns the leader's commit index within a few ticks.
    private const int RollbackDetectionTicksMax = 40;

    private readonly SortedDictionary<NodeId, DiskCopy> _diskCopies = [];

    /// <summary>Runs a step whose argument is a member.</summary>
    /// <returns>False if the verb is not a damage step.</returns>
    public bool TryRunStep(string verb, SimulatedNode node, DiskFaultPlan plan)
    {
        switch (verb)
        {
            case "loses" or "strays":
                (plan.ShouldDamageNextStoreWrite, plan.MisdirectsStoreWrite) = (() => faultTracker.TryMarkDamaged(node.Id), verb == "strays");
                return true;
            case "logloses" or "logstrays":
                (plan.ShouldDamageNextLogWrite, plan.MisdirectsLogWrite) = (() => faultTracker.TryMarkDamaged(node.Id), verb == "logstrays");
                return true;
            case "wipe":
                TryWipeDisk(node);
                return true;
            case "logdeleted":
                DeleteLog(node);
                return true;
            case "statedeleted":
                if (node.Disk.Files().Contains(StoreFile) && faultTracker.TryMarkDamaged(node.Id))
                    node.DeleteFiles(DataDirectoryNames.StoreFolder);
                return true;
            case "copy":
                SaveDiskForRollback(node);
                return true;
            case "restore":
                RollBackDisk(node);
                return true;
            default:
                return false;
        }
    }

    /// <summary>Runs a step whose arguments are a member and a number.</summary>
    /// <returns>False if the verb is not a damage step.</returns>
    public bool TryRunStep(string verb, SimulatedNode node, DiskFaultPlan plan, long number)
    {
        switch (verb)
        {
            case "distort":
                CorruptNextCommand(node, number);
                return true;
            case "rot":
                CorruptStateMachineFile(node, number);
                return true;
            case "logrot" when node.UsesCustomLogStore:
                CorruptCustomLogStore(node, number);
                return true;
            case "logrot":
                CorruptLog(node, plan, number);
                return true;
            default:
                return false;
        }
    }

    /// <summary>Gives a member an empty disk. Returns false if the fault tracker does not allow that.</summary>
    public bool TryWipeDisk(SimulatedNode node)
    {
        bool isTolerated = deployment is null ? faultTracker.TryMarkWiped(node) : faultTracker.TryMarkRetired(node);
        if (isTolerated)
            WipeDisk(node);
        return isTolerated;
    }

    // Flips a bit in the state machine's file.
    private void CorruptStateMachineFile(SimulatedNode node, long offset)
    {
        if (!node.Disk.Files().Contains(StoreFile) || node.Disk.ReadFile(StoreFile).Length is not (> 0 and var length))
            return;
        if (faultTracker.TryMarkDamaged(node.Id))
            node.Disk.Corrupt(StoreFile, offset % length);
    }

    // Flips a bit in the next command before it is applied. The log stays correct, but the member's state diverges.
    private void CorruptNextCommand(SimulatedNode node, long bitIndex) => node.CommandCorruptor = command =>
    {
        if (command.Payload.IsEmpty || node.CorruptionBlockingActionCount > 0 || !faultTracker.TryMarkDiverged(node.Id, command.Position.Index))
            return command;
        node.CommandCorruptor = null;
        byte[] bytes = command.Payload.ToArray();
        bytes[bitIndex / 8 % bytes.Length] ^= (byte)(1 << (int)(bitIndex % 8));
        cluster.TraceEvent(node.Id, "applies something else at", command.Position.Index.Value);
        return new Command(command.Position, bytes, command.Format);
    };

    // Flips a bit of the log before its last batch.
    private void CorruptLog(SimulatedNode node, DiskFaultPlan plan, long offset)
    {
        List<(string File, long Bytes)> detectableRanges = [.. RangesBeforeLastBatch(node, plan)];
        if (detectableRanges.Sum(part => part.Bytes) is not (> 0 and var totalBytes) || !faultTracker.TryMarkDamaged(node.Id))
            return;
        offset %= totalBytes;
        foreach ((string file, long length) in detectableRanges)
        {
            if (offset < length)
            {
                node.Disk.Corrupt(file, offset);
                return;
            }
            offset -= length;
        }
    }

    // Flips a bit in the log store's file. At its next start, the store silently loses every flush from that point on.
    private void CorruptCustomLogStore(SimulatedNode node, long offset)
    {
        (long startOffset, long endOffset) = SimulatedLogStore.DetectableDamageRange(node.Disk.CopyWithOnlyFlushedData());
        if (endOffset > startOffset && faultTracker.TryMarkDamaged(node.Id))
            node.Disk.Corrupt(SimulatedLogStore.JournalFilePath, startOffset + (offset % (endOffset - startOffset)));
    }

    // Deletes the log of a member that has finished a start, and starts the member again. It must not take part in the protocol with a new log.
    private void DeleteLog(SimulatedNode node)
    {
        if (!node.IsUp || node.UsesCustomLogStore || !faultTracker.TryMarkDamaged(node.Id))
            return;
        node.DeleteFiles(LogDirectory);
        TryStart(node);
        if (node.IsWorking && !node.Driver!.IsRepairing)
            throw new SimulationException($"Member {node.Id} started as if it were new, although its log was deleted.");
    }

    private void TryStart(SimulatedNode node)
    {
        try
        {
            node.Start();
        }
        catch (RaftKvException error) when (error.Error == RaftKvError.Storage)
        {
            cluster.TraceEvent(node.Id, $"cannot start: {error.Message}");
        }
    }

    private void WipeDisk(SimulatedNode node)
    {
        if (deployment is null)
            node.Wipe(waits: faultTracker.MayInitialMembersBootstrapAgain);
        else if (!node.IsRetired)
            deployment.ReplaceLostReplica(node);
    }

    // Copies a member's disk for a later "restore" step. A damaged disk is skipped, because restoring it would bring back untracked damage.
    private void SaveDiskForRollback(SimulatedNode node)
    {
        if (!node.IsWorking || node.IsPaused || faultTracker.AreFilesDamaged(node.Id))
            return;
        RaftStatus status = node.Driver!.Status;
        _diskCopies[node.Id] = new DiskCopy(
            node.Disk.Files().ToDictionary(path => path, node.Disk.ReadFile), status.Term, status.Leader, status.Last.Index, node.DiskIncarnation);
    }

    // Rolls a member's disk back to the copy. A rollback is detectable only if the same leader still leads, and knows that the member has
    // acknowledged more (docs/internals/divergence.md). The member can reach only that leader until it detects the rollback. It then gets an empty
    // disk.
    private void RollBackDisk(SimulatedNode node)
    {
        bool hasCopy = _diskCopies.TryGetValue(node.Id, out DiskCopy? copy) && copy.Incarnation == node.DiskIncarnation;
        if (!hasCopy || cluster.Network.SinglePeerRestriction is not null || cluster.Leader is not { IsWorking: true, IsPaused: false } leader)
            return;
        RaftStatus status = leader.Driver!.Status;
        LogIndex acknowledgedIndex = status.Peers.FirstOrDefault(peer => peer.Peer == node.Id).Match;
        bool isDetectable = leader != node && status.Term == copy!.Term && leader.Id == copy.Leader && status.Commit > copy.LastIndex
            && acknowledgedIndex > copy.LastIndex;
        if (!isDetectable || !faultTracker.TryMarkWiped(node))
            return;
        node.RestoreDisk(copy!.Files);
        cluster.Network.SinglePeerRestriction = (node.Id, leader.Id);
        // The start fails if the copy was already damaged.
        TryStart(node);
        ScheduleRollbackCheck(node, acknowledgedIndex, leader, status.Term, RollbackDetectionTicksMax);
    }

    // Checks the rolled-back member on every tick. If the copy is from before the member's incarnation was recorded, the member just catches up from
    // the leader. If the leader is lost before the rollback is detected, it becomes undetectable, so the disk is wiped.
    private void ScheduleRollbackCheck(SimulatedNode node, LogIndex acknowledgedIndex, SimulatedNode leader, Term term, int ticksLeft) =>
        cluster.Events.ScheduleAfter(cluster.Options.TickMicros, () => CheckRollbackIsDetected(node, acknowledgedIndex, leader, term, ticksLeft));

    private void CheckRollbackIsDetected(SimulatedNode node, LogIndex acknowledgedIndex, SimulatedNode leader, Term term, int ticksLeft)
    {
        bool isDetected = node.IsUp && !node.IsWorking;
        if (node.IsWorking && !node.IsPaused && node.Driver!.Status.Durable >= acknowledgedIndex)
        {
            cluster.Network.SinglePeerRestriction = null;
            return;
        }
        bool shouldWipe = isDetected || (ticksLeft == 0 && !MustHaveDetectedRollback(node, leader)) || !node.IsUp || node.IsPaused
            || node.Conditions.DiskHangs
            || leader is not { IsWorking: true, IsPaused: false } || leader.Driver!.Role != Role.Leader || leader.Driver.Term != term;
        if (shouldWipe)
        {
            cluster.Network.SinglePeerRestriction = null;
            WipeDisk(node);
        }
        else if (ticksLeft == 0)
        {
            throw new SimulationException(
                $"Member {node.Id} did not stop after leader {leader.Id} detected that the member's disk was replaced with an older copy.");
        }
        else
            ScheduleRollbackCheck(node, acknowledgedIndex, leader, term, ticksLeft - 1);
    }

    // Whether the member has heard from the leader and has its own incarnation in its configuration. It must then have detected the rollback.
    private static bool MustHaveDetectedRollback(SimulatedNode node, SimulatedNode leader) =>
        node.IsWorking && node.Driver!.Leader == leader.Id && node.Driver.Status.Configuration.IncarnationOf(node.Id) == node.DiskIncarnation;

    // Returns the ranges where damage is detectable: all earlier segments, and the last segment up to the start of its last batch.
    private static IEnumerable<(string File, long Bytes)> RangesBeforeLastBatch(SimulatedNode node, DiskFaultPlan plan)
    {
        SimulatedDisk flushedDisk = node.Disk.CopyWithOnlyFlushedData();
        if (VerifyLog(flushedDisk) is not { IsSound: true } verification)
            yield break;
        foreach (WalSegmentInfo segment in verification.Segments.SkipLast(1))
            yield return ($"{LogDirectory}/{segment.File}", segment.UsedBytes);
        if (verification.Segments.Count == 0)
            yield break;
        WalSegmentInfo lastSegment = verification.Segments[^1];
        long lastBatchOffset = plan.WriteOffsetsOf($"{LogDirectory}/{lastSegment.File}").Where(
            offset => offset < lastSegment.UsedBytes).DefaultIfEmpty(0).Max();
        IReadOnlyList<WalRecordInfo> records = WalInspector.Records(flushedDisk.Root.OpenDirectory(LogDirectory), lastSegment.File);
        if (records.Any(record => record.Offset == lastBatchOffset))
            yield return ($"{LogDirectory}/{lastSegment.File}", lastBatchOffset);
    }

    private static WalVerification? VerifyLog(SimulatedDisk disk)
    {
        try
        {
            return WalInspector.Verify(disk.Root.OpenDirectory(LogDirectory));
        }
        catch (StorageException)
        {
            return null;     // The log is already damaged, so add no more damage.
        }
    }

    private sealed record DiskCopy(IReadOnlyDictionary<string, byte[]> Files, Term Term, NodeId Leader, LogIndex LastIndex, long Incarnation);
}
