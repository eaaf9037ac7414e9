using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Start;

/// <summary>
/// Moves a directory to a new cluster in which its member is the only one. Writing the file with the next identity is the commit point. Before it,
/// the directory belongs to the old cluster. After it, the next process to open the directory completes the remaining steps, which are idempotent.
/// </summary>
/// <param name="directory">The directory, locked.</param>
/// <param name="log">Its log. Completing the move closes it.</param>
/// <param name="self">The member.</param>
/// <param name="options">The member's options, for <see cref="RaftNodeOptions.StoreRecovery"/> and the formats.</param>
internal sealed class ForceNewClusterOperation(DataDirectory directory, WriteAheadLog log, NodeId self, RaftNodeOptions options)
{
    private const string OtherSourceAdvice =
        "Nothing was changed. Force the new cluster on another survivor, or restore a backup. " + NodeErrorFactory.SalvageAdvice;

    // With a group's ID, the name of an empty file that marks a store whose revision is yet to be raised. It counts only after the commit point.
    private const string RaiseMarkerPrefix = "raise-";

    /// <summary>The result of inspecting one group.</summary>
    public readonly record struct GroupInspection(
        GroupId Group, EntryStore Store, RaftRestore RestoredState, string? SkipReason, bool RaisesRevision = false);

    /// <summary>Completes a move that a crash interrupted after the commit point. Does nothing otherwise.</summary>
    /// <param name="directory">The directory, whose log has been located.</param>
    /// <param name="facts">The facts about it.</param>
    /// <param name="options">The member's options.</param>
    /// <returns>The plan that was carried out.</returns>
    public static StartPlan ResumeIfInterrupted(DataDirectory directory, DirectoryFacts facts, RaftNodeOptions options)
    {
        StartPlan plan = StartPolicy.PlanOperation(facts);
        if (plan.IsRefusal)
            throw StartRefusals.ForDirectory(plan.Reason, facts, directory.Root, options);
        if (plan.Action != StartAction.FinishOperation)
            return plan;
        using WriteAheadLog log = directory.OpenLogAtCurrentLocation();
        ForceNewClusterOperation operation = new(directory, log, IdentityFile.ReadPending(directory.Root)!.NodeId, options);
        operation.CompleteMove(operation.InspectGroups(readAppliedPosition: null));
        return plan;
    }

    /// <summary>Whether an interrupted move has yet to raise the revision of a store.</summary>
    public static bool HasRevisionToRaise(IStorageDirectory root) => root.Exists(IdentityFile.PendingFileName) && root.List().Any(IsRaiseMarker);

    /// <summary>Inspects every group in the log, and every group whose log was lost.</summary>
    /// <param name="readAppliedPosition">Returns a group's last applied entry. If null, only the library's own state files are read.</param>
    /// <exception cref="RaftKvException">A group's log is damaged, or does not match its state machine.</exception>
    public List<GroupInspection> InspectGroups(Func<GroupId, IStorageDirectory, LogPosition>? readAppliedPosition)
    {
        IEnumerable<GroupId> groups =
            log.Groups.Where(id => id < WalGroupIdMapper.FirstReservedId && !log.State(id).IsEmpty).Select(static id => new GroupId(id));
        if (LogDamageRecorder.WasPreviousLogQuarantined(log))
            groups = groups.Union(StateFileLocator.ListGroups(directory.Root)).DefaultIfEmpty();
        HashSet<GroupId> sharingGroups = [.. WalGroupIdMapper.FindSharedIds(log).SelectMany(static sharing => sharing)];
        return [.. groups.OrderBy(static group => group.Value).Select(group => InspectGroup(group, sharingGroups, readAppliedPosition))];
    }

    /// <summary>Writes the next identity and completes the move.</summary>
    public void MoveToNewCluster(NodeIdentity nextIdentity, IReadOnlyList<GroupInspection> inspections)
    {
        // This comes before the commit point, because a start that completes the move may not know the state machine's position.
        foreach (GroupInspection inspection in inspections.Where(static inspection => inspection.Store.Repair.HasSkippedEntries))
            inspection.Store.NewClusterWriter.PersistBase(inspection.RestoredState);
        DeleteRaiseMarkers();
        foreach (GroupInspection inspection in inspections.Where(static inspection => inspection.RaisesRevision))
            MarkerFile.Create(directory.Root, RaiseMarkerPrefix + inspection.Group);
        IdentityFile.WritePending(directory.Root, nextIdentity);
        CompleteMove(inspections);
    }

    private static bool IsRaiseMarker(string name) => name.StartsWith(RaiseMarkerPrefix, StringComparison.Ordinal);

    private GroupInspection InspectGroup(
        GroupId group, HashSet<GroupId> sharingGroups, Func<GroupId, IStorageDirectory, LogPosition>? readAppliedPosition)
    {
        EntryStore store = new(log, group, Configuration.Empty);
        GroupInspection Skip(string reason) => new(group, store, new RaftRestore { Configuration = store.Configuration }, reason);
        if (store.IsFresh)
            return Skip($"{UnfinishedRepairs.LostLog}. {OtherSourceAdvice.TrimEnd('.')}");
        if (sharingGroups.Contains(group))
            return Skip($"{SharedLogSeparator.Defect}. {OtherSourceAdvice.TrimEnd('.')}");
        // A witness is not inspected further, because it has no state machine to query.
        bool isWitness = store.Configuration.IsWitness(self) || (store.LatestConfiguration.IsWitness(self) && !store.Replacement.IsInstalling);
        if (store.Repair.Damage.IsDoubtful || (isWitness && !store.Repair.Damage.IsNone))
            throw NodeErrorFactory.IrreparableLog(store.Repair.Damage.Places);
        if (isWitness)
            return Skip("is a witness and stores no data");
        if (store.HasStrippedEntries())
            return Skip($"lacks data, because it was a witness or has received a witness's entries. {OtherSourceAdvice.TrimEnd('.')}");
        using IStorageDirectory stateFolder = directory.OpenStateMachineDirectory(group);
        try
        {
            return InspectState(new StoredGroup(group, directory.Root, stateFolder, store), readAppliedPosition);
        }
        catch (Exception error) when ((error as StorageCorruptException ?? error.InnerException as StorageCorruptException) is { } damage)
        {
            throw new RaftKvException(
                $"The state in {stateFolder.Path} is damaged: {damage.Message.TrimEnd('.')}. {OtherSourceAdvice}",
                WriteOutcome.NotApplied, null, damage)
            { Error = RaftKvError.Storage };
        }
    }

    private GroupInspection InspectState(StoredGroup group, Func<GroupId, IStorageDirectory, LogPosition>? readAppliedPosition)
    {
        EntryStore store = group.Log;
        bool isCommitted = group.Root.Exists(IdentityFile.PendingFileName);
        bool isMarked = isCommitted && group.Root.Exists(RaiseMarkerPrefix + group.Id);
        LogPosition? ReadPosition(bool ofStore) => readAppliedPosition?.Invoke(group.Id, group.StateFolder) ?? ReadKnownPosition(group, ofStore);
        bool hasStoreFile = group.StateFolder.Exists(MvccStore.FileName);
        if (!isCommitted && UnfinishedRepairs.DescribeState(store, group.StateFolder, () => ReadPosition(hasStoreFile)) is { } setAside)
            throw RaftGroupLog.DamagedLogError($"{setAside} {OtherSourceAdvice}");
        bool isStore = isMarked || options.StoreRecovery?.IsStore(group) == true;
        LogPosition? applied = ReadPosition(isStore);
        if (!store.Repair.Damage.IsNone && !(applied is { } checkpoint && store.Repair.TrySkipCoveredEntries(checkpoint)))
            throw NodeErrorFactory.IrreparableLog(store.Repair.Damage.Places);
        bool wasInstallingSnapshot = store.Replacement.IsInstalling;
        if (wasInstallingSnapshot && applied is null)
        {
            throw new RaftKvException(
                $"Group {group.Id} was installing a snapshot when it stopped, so its last applied entry is unknown. Pass machineApplied to "
                + "ClusterRecovery.ForceNewCluster to report that entry.",
                WriteOutcome.NotApplied) { Error = RaftKvError.InvalidOptions };
        }
        RaftRestore restoredState = store.Restore(self, applied ?? store.Base);
        if (wasInstallingSnapshot)
            store.NewClusterWriter.PersistBase(restoredState);
        if (SkipReason(restoredState.ConfigurationAt(restoredState.Last)) is { } reason)
            return new GroupInspection(group.Id, store, restoredState, reason);
        bool raisesRevision = isMarked || (isStore && RaisesRevision(restoredState.ConfigurationAt(restoredState.Last)));
        if (isStore && !isCommitted && hasStoreFile)
            Rehearse(group, restoredState, raisesRevision);
        return new GroupInspection(group.Id, store, restoredState, null, raisesRevision);
    }

    private bool RaisesRevision(Configuration list) => options.StoreRecovery!.Raise == RevisionRaise.IfVoterIsDropped
        ? list.Members().Any(member => member != self && list.IsVoter(member))
        : options.StoreRecovery.Raise == RevisionRaise.Always;

    private static LogPosition? ReadKnownPosition(StoredGroup group, bool isStore)
    {
        try
        {
            (string Path, LogPosition Applied)? state = StateFileLocator.ReadPosition(group.Root, group.Id, group.StateFolder, isStore);
            group.Log.StatePath = state?.Path;
            return state?.Applied;
        }
        catch (StorageCorruptException) when (!isStore && group.Log.Base == LogPosition.Zero)
        {
            // The next start rebuilds the state from the complete log.
            return LogPosition.Zero;
        }
    }

    // Finds damage and unsupported formats while the directory can still stay in its old cluster. Without a checkpoint, nothing takes effect.
    private void Rehearse(StoredGroup group, RaftRestore restoredState, bool raisesRevision)
    {
        if (restoredState.ConfigurationAt(restoredState.Last).Format is var format && !options.SupportedLogFormats.Covers(format))
            throw NodeErrorFactory.FormatNotSupported(self, format, options.SupportedLogFormats);
        using IForcedClusterState state = options.StoreRecovery!.Open(directory.OpenStateMachineDirectory(group.Id));
        ApplyLog(group.Log, restoredState, state.Machine, writesCheckpoints: false);
        if (raisesRevision && state.Machine is IStoreStateMachine { RestoreGate.PartialRestoreReason: not null })
        {
            throw DirectoryErrors.WrongDirectory(
                $"{group.StateFolder.Path} holds only a part of a backup, because its cluster was being restored. Nothing was changed. Force the "
                + "new cluster on another survivor, or restore the backup into new directories.");
        }
        state.BeginNewHistory();
        if (!options.StoreRecovery.AcceptsDamage && state.FindDamage() is { } damage)
        {
            throw RaftGroupLog.DamagedLogError(
                $"Some current data in {group.StateFolder.Path} is damaged: {damage.Message.TrimEnd('.')}. Nothing was changed. Force the new "
                + "cluster on another survivor, or restore a backup. If this is the only copy, run raftkv force-new-cluster with --accept-damage, "
                + "or pass acceptDamage to StoreRecovery.ForceNewCluster. Then run raftkv salvage, which copies the rest.");
        }
    }

    private void CompleteMove(IReadOnlyList<GroupInspection> inspections)
    {
        WalBatch batch = new();
        long hostIncarnation = IdentityFile.ReadPending(directory.Root)!.DeriveRaftIncarnation(log.Identity);
        foreach (GroupInspection inspection in inspections.Where(static inspection => inspection.SkipReason is null))
        {
            EntryStore store = inspection.Store;
            store.NewClusterWriter.StageSingleMemberConfiguration(self, store.Incarnation(hostIncarnation), inspection.RestoredState, batch);
        }

        log.Append(batch);
        foreach (GroupInspection inspection in inspections.Where(static inspection => inspection.RaisesRevision))
        {
            using IForcedClusterState state = options.StoreRecovery!.Open(directory.OpenStateMachineDirectory(inspection.Group));
            BeginNewHistory(inspection.Store, state);
        }
        // Closing the log is a write too. The identity comes last, so that a call that was interrupted at any write can be repeated.
        log.Dispose();
        DeleteRaiseMarkers();
        SecondClusterMarker.Delete(directory.Root);
        JoinedClusterMarkers.DeleteAll(directory.Root);
        directory.CommitPendingIdentity();
    }

    // The state changes last. A command that is applied after the change could have another result than the one that was acknowledged. A member that
    // joins would miss the change if it could replay the log instead of fetching the state. See ForcedRevisionTests for a crash at each step.
    private void BeginNewHistory(EntryStore store, IForcedClusterState state)
    {
        RaftRestore restoredState = store.Restore(self, state.Machine.Applied);
        ApplyLog(store, restoredState, state.Machine, writesCheckpoints: true);
        state.Checkpoint(new LogPosition(restoredState.HardState.Term, restoredState.Last));
        store.Release(restoredState.Last);
        state.BeginNewHistory();
        state.Machine.Checkpoint();
    }

    private void ApplyLog(EntryStore store, RaftRestore restoredState, IStateMachine machine, bool writesCheckpoints)
    {
        LogFormat format = restoredState.ConfigurationAt(restoredState.Applied).Format;
        LogReplayer replayer = new(store, machine, restoredState.Applied, format, options.SupportedLogFormats);
        replayer.ApplyThrough(restoredState.Last, writesCheckpoints);
    }

    private void DeleteRaiseMarkers() => directory.Root.DeleteMatchingDurably(IsRaiseMarker);

    private string? SkipReason(Configuration currentConfiguration)
    {
        if (currentConfiguration.IsWitness(self))
            return "is a witness and stores no data";
        return currentConfiguration.IsMember(self)
            ? null
            : $"is not a member according to its log. A start may have replaced a lost file {IdentityFile.FileName}. "
                + OtherSourceAdvice.TrimEnd('.');
    }
}
