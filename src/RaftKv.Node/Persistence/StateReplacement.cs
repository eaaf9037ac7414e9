using RaftKv.Node.Start;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Persistence;

/// <summary>
/// The log's part in replacing the state and the log with a snapshot, because this member lags or its state is untrusted. Call it only from the
/// thread that writes the log.
/// </summary>
internal sealed class StateReplacement
{
    private readonly RaftGroupLog _groupLog;
    private readonly WalBatch _batch = new();

    // Not stored, because each start finds the loss again. An operator can therefore put the files back, even if every member has lost them.
    private bool _isStateLost;

    internal StateReplacement(RaftGroupLog groupLog) => _groupLog = groupLog;

    /// <summary>Whether the state machine's state is untrusted, and must be replaced by a snapshot before it is used.</summary>
    public bool IsDistrusted => _groupLog.State.NeedsStateRebuild || _isStateLost;

    /// <summary>The number of rebuilds since the whole state last matched the majority's, up to three.</summary>
    public int Rebuilds => _groupLog.State.RebuildsSinceLastMatch;

    /// <summary>Whether a snapshot installation is recorded as pending, as after a crash during one.</summary>
    internal bool IsInstalling => _groupLog.State.PendingInstall is not null;

    /// <summary>Whether the state still is the one that <see cref="EntryRepair.SetAside"/> has given up.</summary>
    /// <remarks>Damage counts as a rebuild, and a group that has shared its log has no term. Their files have been renamed already.</remarks>
    internal bool IsSetAside =>
        _groupLog.State is { NeedsStateRebuild: true, RebuildsSinceLastMatch: 0, LogBasePosition.Index.Value: 0, HardState.Term.Value: > 0 };

    /// <summary>Whether the group began with a state that no entry contains (<see cref="InitialStateMarker"/>).</summary>
    internal bool HasInitialState { get; set; }

    private bool HasWholeHistory => _groupLog.State.LogBasePosition == LogPosition.Zero && !HasInitialState;

    /// <summary>Whether the state can be rebuilt, either from a complete log or from another member that stores data.</summary>
    /// <param name="self">This member's ID.</param>
    public bool IsPossible(NodeId self)
    {
        Configuration configuration = _groupLog.LatestReadableConfiguration(_groupLog.LastConfigurationIndex);
        return (_groupLog.Damage.IsNone && HasWholeHistory)
            || configuration.Members().Any(member => member != self && !configuration.IsWitness(member));
    }

    /// <summary>Marks the state machine's state as untrusted until <see cref="End"/>.</summary>
    public void Distrust()
    {
        if (!IsDistrusted)
        {
            _groupLog.WriteState(_groupLog.State with
            {
                NeedsStateRebuild = true,
                RebuildsSinceLastMatch = Math.Min(_groupLog.State.RebuildsSinceLastMatch + 1, PersistedGroupState.RebuildCountMax),
            });
        }
    }

    /// <summary>Resets the count of rebuilds, because the whole state has matched the majority's.</summary>
    public void Trust()
    {
        if (_groupLog.State.RebuildsSinceLastMatch > 0)
            _groupLog.WriteState(_groupLog.State with { RebuildsSinceLastMatch = 0 });
    }

    /// <summary>Durably records that a snapshot is about to be installed. Nothing else may be written until <see cref="End"/>.</summary>
    /// <param name="position">The last entry that the snapshot includes.</param>
    /// <param name="configuration">The configuration at that entry.</param>
    public void Begin(LogPosition position, Configuration configuration)
    {
        ArgumentNullException.ThrowIfNull(configuration);
        _groupLog.WriteState(_groupLog.State with { PendingInstall = new PendingSnapshotInstall(position, configuration) });
    }

    /// <summary>
    /// Restarts the log after the installed snapshot. Later entries are kept if the log contains the snapshot's position; otherwise the log is
    /// emptied (Raft 7).
    /// </summary>
    public void End()
    {
        PendingSnapshotInstall install = _groupLog.State.PendingInstall
            ?? throw new InvalidOperationException("The snapshot installation cannot be completed, because none is in progress.");
        (LogPosition position, long snapshotIndex) = (install.Position, install.Position.Index.Value);
        (WriteAheadLog log, long walGroupId) = (_groupLog.Log, _groupLog.WalGroupId);
        bool logContainsPosition = position == _groupLog.State.LogBasePosition
            || (snapshotIndex >= log.FirstIndex(walGroupId) && snapshotIndex <= log.LastIndex(walGroupId)
                && log.Tag(walGroupId, snapshotIndex) == position.Term.Value);
        LogIndex[] laterConfigurationIndexes =
            [.. _groupLog.State.ConfigurationIndexes.Where(configurationIndex => logContainsPosition && configurationIndex > position.Index)];
        _batch.Clear();
        // Truncate the log by overwriting one entry, which removes all later entries. The release below removes the earlier ones.
        if (!logContainsPosition && snapshotIndex <= log.LastIndex(walGroupId))
            _batch.AddEntry(walGroupId, Math.Max(snapshotIndex, log.FirstIndex(walGroupId)), position.Term.Value, (byte)EntryKind.Noop, []);
        // Adopt the snapshot's term if it is newer. This member has not voted in that term.
        HardState hardState = position.Term > _groupLog.State.HardState.Term
            ? new HardState(position.Term, NodeId.None, _groupLog.State.HardState.Commit)
            : _groupLog.State.HardState;
        PersistedGroupState state = _groupLog.State with
        {
            HardState = hardState,
            LogBasePosition = position,
            BaseConfiguration = install.Configuration,
            ConfigurationIndexes = laterConfigurationIndexes,
            PendingInstall = null,
            NeedsStateRebuild = false,
        };
        _batch.SetState(walGroupId, state.Encode());
        log.Append(_batch);
        (_groupLog.State, _isStateLost) = (state, false);
        log.Release(walGroupId, snapshotIndex);
        _groupLog.RefreshDamage();
    }

    /// <summary>Compares an opened state with the log.</summary>
    internal StateCondition CompareState(NodeId self, LogPosition machineApplied) => _groupLog.State.NeedsStateRebuild
        ? StateCondition.Distrusted
        : _groupLog.CompareState(self, machineApplied);

    /// <summary>Decides about a state whose files cannot be opened. Whether its state machine has snapshots is not known yet.</summary>
    internal StartPlan PlanDamagedState(NodeId self) => Plan(self, StateCondition.Damaged, supportsSnapshots: true);

    /// <summary>Decides about the state once the log is intact, and treats a lost state that can be rebuilt as untrusted.</summary>
    internal StartPlan PrepareRebuild(NodeId self, LogPosition machineApplied, bool supportsSnapshots)
    {
        StateCondition state = _groupLog.Damage.IsNone ? CompareState(self, machineApplied) : StateCondition.Fits;
        StartPlan plan = Plan(self, state, supportsSnapshots);
        _isStateLost = plan is { Action: StartAction.Repair, Reason: StartReason.LostState };
        return plan;
    }

    /// <summary>
    /// Calls <see cref="ResolvePendingInstall"/>. Then, if the state machine is empty and no entry has been released, lets the state be rebuilt from
    /// the log.
    /// </summary>
    internal void ResolveUntrustedState(LogPosition machineDurable, bool isMachineEmpty)
    {
        ResolvePendingInstall(machineDurable);
        if (_groupLog.State.NeedsStateRebuild && isMachineEmpty && HasWholeHistory)
            _groupLog.WriteState(_groupLog.State with { NeedsStateRebuild = false });
    }

    /// <summary>Completes or abandons an installation that a crash interrupted. The state machine's position shows how far it got.</summary>
    internal void ResolvePendingInstall(LogPosition machineApplied)
    {
        if (_groupLog.State.PendingInstall is not { } pendingInstall)
            return;
        // An untrusted state may be as new as the snapshot, so its position proves the installation only if the log ends before the snapshot.
        bool mayBeOldState = _groupLog.State.NeedsStateRebuild
            && pendingInstall.Position.Index.Value <= _groupLog.Log.LastIndex(_groupLog.WalGroupId);
        // A state beyond both the snapshot and an intact log came with an outdated position. The process may have ended before it found that.
        bool isBeyondSnapshot = _groupLog.Damage.IsNone && machineApplied.Index > LogIndex.Max(pendingInstall.Position.Index, _groupLog.EndIndex);
        bool hasReachedSnapshot = machineApplied.Index >= pendingInstall.Position.Index && !isBeyondSnapshot;
        if (hasReachedSnapshot && !mayBeOldState)
            End();
        else
            _groupLog.State = _groupLog.State with { PendingInstall = null };
        // A position between the old state and the new one means that the disk has lost part of the installed snapshot.
        bool isPartlyInstalled = machineApplied.Index < pendingInstall.Position.Index && machineApplied.Index > _groupLog.State.LogBasePosition.Index
            && machineApplied.Index.Value > _groupLog.Log.LastIndex(_groupLog.WalGroupId);
        if (isPartlyInstalled || isBeyondSnapshot)
            Distrust();
    }

    private StartPlan Plan(NodeId self, StateCondition state, bool supportsSnapshots) =>
        StartPolicy.PlanState(new StateFacts(state, CanBeRebuilt: state != StateCondition.Fits && supportsSnapshots && IsPossible(self)));
}
