using RaftKv.Node.Driver;
using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Start;

/// <summary>
/// Moves a directory to a new cluster in which its member is the only one. Writing the file with the next identity is the commit point. Before it,
/// the directory belongs to the old cluster. After it, the next process to open the directory completes the remaining steps, which are idempotent.
/// </summary>
internal static class ForceNewClusterOperation
{
    /// <summary>The result of inspecting one group.</summary>
    public readonly record struct GroupInspection(GroupId Group, EntryStore Store, RaftRestore RestoredState, string? SkipReason);

    /// <summary>Completes a move that a crash interrupted after the commit point. Does nothing otherwise.</summary>
    /// <param name="directory">The directory, whose log has been located.</param>
    /// <param name="options">The member's options, for <see cref="RaftNodeOptions.OpenForcedClusterState"/>.</param>
    public static void ResumeIfInterrupted(DataDirectory directory, RaftNodeOptions? options = null)
    {
        if (IdentityFile.ReadPending(directory.Root) is not { } nextIdentity)
            return;
        using WriteAheadLog log = directory.OpenLogAtCurrentLocation();
        CompleteMove(directory, log, nextIdentity.NodeId, [.. InspectGroups(log, nextIdentity.NodeId, getAppliedPosition: null)], options);
    }

    /// <summary>Writes the next identity and completes the move.</summary>
    public static void MoveToNewCluster(
        DataDirectory directory, WriteAheadLog log, NodeIdentity nextIdentity, IReadOnlyList<GroupInspection> inspections, RaftNodeOptions options)
    {
        IdentityFile.WritePending(directory.Root, nextIdentity);
        CompleteMove(directory, log, nextIdentity.NodeId, inspections, options);
    }

    /// <summary>Inspects every group in a log.</summary>
    /// <param name="log">The log.</param>
    /// <param name="self">The member.</param>
    /// <param name="getAppliedPosition">Returns a group's last applied entry. Null if that was already checked.</param>
    /// <exception cref="RaftKvException">A group's log is damaged, or does not match its state machine.</exception>
    public static IEnumerable<GroupInspection> InspectGroups(WriteAheadLog log, NodeId self, Func<GroupId, LogPosition>? getAppliedPosition)
    {
        foreach (long walGroupId in log.Groups)
        {
            GroupId group = new(walGroupId);
            if (walGroupId >= WalGroupIdMapper.FirstReservedId || log.State(walGroupId).IsEmpty)
                continue;
            EntryStore store = new(log, group, Configuration.Empty);
            if (!store.Repair.Damage.IsNone)
                throw NodeErrorFactory.IrreparableLog(store.Repair.Damage.Places);
            if (SkipReason(store, self) is { } reason)
            {
                yield return new GroupInspection(group, store, new RaftRestore { Configuration = store.Configuration }, reason);
                continue;
            }
            bool wasInstallingSnapshot = store.Replacement.IsInstalling;
            if (wasInstallingSnapshot && getAppliedPosition is null)
            {
                throw new RaftKvException(
                    $"Group {group} was installing a snapshot when it stopped, so its last applied entry is unknown. Pass machineApplied to report "
                    + "that entry.",
                    WriteOutcome.NotApplied) { Error = RaftKvError.InvalidOptions };
            }
            RaftRestore restoredState = store.Restore(self, getAppliedPosition?.Invoke(group) ?? store.Base);
            if (wasInstallingSnapshot)
                store.NewClusterWriter.PersistInstallOutcome(restoredState);
            Configuration currentConfiguration = restoredState.ConfigurationAt(restoredState.Last);
            yield return new GroupInspection(group, store, restoredState, SkipReason(currentConfiguration, self));
        }
    }

    private static void CompleteMove(
        DataDirectory directory, WriteAheadLog log, NodeId self, IReadOnlyList<GroupInspection> inspections, RaftNodeOptions? options)
    {
        WalBatch batch = new();
        foreach (GroupInspection inspection in inspections)
        {
            if (inspection.SkipReason is null)
                inspection.Store.NewClusterWriter.StageSingleMemberConfiguration(self, inspection.RestoredState, batch);
        }
        log.Append(batch);
        if (options?.OpenForcedClusterState is { } openState)
        {
            foreach (GroupInspection inspection in inspections.Where(static inspection => inspection.SkipReason is null))
            {
                using IForcedClusterState state = openState(directory.OpenStateMachineDirectory(inspection.Group));
                BeginNewHistory(inspection.Store, state, self, options.SupportedLogFormats);
            }
        }
        SecondClusterMarker.Delete(directory.Root);
        IdentityFile.CommitPending(directory.Root);
    }

    // The state changes last. A command that is applied after the change could have another result than the one that was acknowledged. A member that
    // joins would miss the change if it could replay the log instead of fetching the state. See ForcedRevisionTests for a crash at each step.
    private static void BeginNewHistory(EntryStore store, IForcedClusterState state, NodeId self, LogFormatRange supportedFormats)
    {
        RaftRestore restoredState = store.Restore(self, state.Machine.Applied);
        CommandApplier applier = new(state.Machine, NodeId.None, session: 0, restoredState.Applied, supportedFormats);
        applier.Begin(run: 0, restoredState);
        for (LogIndex appliedIndex = restoredState.Applied; appliedIndex < restoredState.Last;)
        {
            appliedIndex = applier.Apply([store.Read(new LogRange(appliedIndex.Next, restoredState.Last))]).Through.Index;
            if (state.Machine.CheckpointDue)
                state.Machine.Checkpoint();
        }
        state.Checkpoint(new LogPosition(restoredState.HardState.Term, restoredState.Last));
        store.Release(restoredState.Last);
        state.BeginNewHistory();
    }

    // A witness is not inspected further, because it has no state machine to query.
    private static string? SkipReason(EntryStore store, NodeId self) =>
        store.Configuration.IsWitness(self) ? SkipReason(store.Configuration, self) : null;

    private static string? SkipReason(Configuration currentConfiguration, NodeId self)
    {
        if (currentConfiguration.IsWitness(self))
            return "is a witness and stores no data";
        return currentConfiguration.IsMember(self) ? null : "is not a member";
    }
}
