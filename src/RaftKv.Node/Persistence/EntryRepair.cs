using RaftKv.Node.Notices;
using RaftKv.Node.Start;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Persistence;

/// <summary>Repairs or discards a group's damaged log. Call it only from the thread that writes the log.</summary>
internal sealed class EntryRepair
{
    // The size limit of one repair response.
    private const long ResponseBytesMax = 1024 * 1024;

    private readonly RaftGroupLog _groupLog;
    private readonly StateReplacement _stateReplacement;
    private readonly WalBatch _batch = new();

    internal EntryRepair(RaftGroupLog groupLog, StateReplacement stateReplacement) => (_groupLog, _stateReplacement) = (groupLog, stateReplacement);

    /// <summary>The damage in the group's log. Until it is repaired, the store can be used only for the repair.</summary>
    public GroupDamage Damage => _groupLog.Damage;

    /// <summary>Whether the group's log was missing or was set aside, and the member still waits to be readmitted.</summary>
    internal bool IsWholeLogLost =>
        Damage.IsDoubtful && _groupLog.EndIndex == LogIndex.Zero && LogDamageRecorder.WasPreviousLogQuarantined(_groupLog.Log);

    /// <summary>Whether <see cref="TrySkipCoveredEntries"/> has moved the log's base.</summary>
    internal bool HasSkippedEntries { get; private set; }

    /// <summary>Whether a peer has proved that the damaged log's list of members is outdated. Each start needs its own proof.</summary>
    internal bool IsListOutdated { get; set; }

    /// <summary>
    /// Checks whether the damage can be repaired. First resolves any installation that a crash interrupted. A sole member, or one whose log does not
    /// support repair, tries to release the entries that its state machine already has.
    /// </summary>
    /// <param name="self">This member's ID.</param>
    /// <param name="machine">The last command in the state machine, all of which is durable.</param>
    /// <returns>The damage that must be repaired from other members before <see cref="EntryStore.Restore"/>.</returns>
    /// <exception cref="RaftKvException">Data is missing, and no other member could provide it.</exception>
    public GroupDamage Examine(NodeId self, LogPosition machine) =>
        PrepareRepair(self, machine, machine).IsRefusal ? throw NodeErrorFactory.IrreparableLog(Damage.Places) : Damage;

    /// <summary>Does the work of <see cref="Examine"/>, and returns the plan that it has followed, or the refusal.</summary>
    internal StartPlan PrepareRepair(NodeId self, LogPosition machine, LogPosition machineApplied)
    {
        _stateReplacement.ResolveUntrustedState(machine, isMachineEmpty: machineApplied == LogPosition.Zero);
        IsListOutdated &= !Damage.IsNone;
        if (Damage.IsNone)
            return new StartPlan(StartAction.Resume);
        Configuration configuration = _groupLog.LatestReadableConfiguration(_groupLog.LastConfigurationIndex);
        LogDamageFacts facts = new(
            IsExtentKnown: !Damage.IsDoubtful,
            CheckpointHasEntries: IncludesAllHoles(machine),
            AcceptsEntries: _groupLog.Log.CanRepair,
            IsSoleMember: configuration.Members() is [var soleMember] && soleMember == self,
            OthersHaveQuorum: IsListOutdated || HasQuorumWithout(configuration, [self]));
        StartPlan plan = StartPolicy.PlanLogDamage(facts);
        if (plan.Reason == StartReason.CheckpointHasEntries && !TryRelease(machine))
            plan = StartPolicy.PlanLogDamage(facts with { CheckpointHasEntries = false });
        if (plan.IsRefusal)
            return plan;
        if (plan.Reason == StartReason.LostWrites && !Damage.IsDoubtful)
            Doubt();
        return IsWholeLogLost ? plan with { Reason = StartReason.LostLog } : plan;
    }

    /// <summary>Whether the log leads through a state's last entry, in index and term (Raft 5.3).</summary>
    internal bool Continues(LogPosition state)
    {
        LogPosition logBase = _groupLog.State.LogBasePosition;
        if (state.Index <= logBase.Index || state.Index > _groupLog.EndIndex || state.Index.Value < _groupLog.Log.FirstIndex(_groupLog.WalGroupId))
            return state == logBase;
        // If that entry is lost, a later entry of the same term proves it, because one leader has written both.
        long term = _groupLog.Log.Tag(_groupLog.WalGroupId, state.Index.Value);
        return term == WriteAheadLog.UnknownTag
            ? Damage.Holes.Any(hole => hole.Last >= state.Index && hole.Anchor.Term == state.Term)
            : term == state.Term.Value;
    }

    /// <summary>Like <see cref="TryRelease"/>, but only in memory, so that the caller can still refuse without having changed anything.</summary>
    internal bool TrySkipCoveredEntries(LogPosition checkpoint)
    {
        if (Damage.IsDoubtful || _groupLog.Log.Recovery.DoubtfulGroups.Contains(_groupLog.WalGroupId) || _stateReplacement.IsInstalling
            || !IncludesAllHoles(checkpoint) || !Continues(checkpoint) || _groupLog.FormatAt(checkpoint) is null)
            return false;
        _groupLog.State = _groupLog.StateWithBase(checkpoint);
        _groupLog.RefreshDamage();
        HasSkippedEntries = true;
        return true;
    }

    private bool IncludesAllHoles(LogPosition machineDurable) => Damage.Holes.All(hole => hole.Last <= machineDurable.Index)
        && machineDurable.Index.Value <= _groupLog.Log.LastIndex(_groupLog.WalGroupId);

    /// <summary>Whether the group still has a quorum without the given members.</summary>
    internal static bool HasQuorumWithout(Configuration configuration, IReadOnlyCollection<NodeId> excludedMembers)
    {
        return HasQuorumWithout(configuration.Voters) && HasQuorumWithout(configuration.VotersOutgoing);

        bool HasQuorumWithout(ReadOnlySpan<NodeId> voters)
        {
            int remainingVoterCount = 0;
            foreach (NodeId voter in voters)
                remainingVoterCount += excludedMembers.Contains(voter) ? 0 : 1;
            return voters.IsEmpty || remainingVoterCount > voters.Length / 2;
        }
    }

    /// <summary>
    /// Returns a placeholder state for a core that only waits for the repair. It has the state machine's position, no entries, and the newest
    /// readable configuration, with an identity only if that is known to be committed.
    /// </summary>
    /// <param name="machineApplied">The last command that the state machine has applied.</param>
    public RaftRestore RestoreMeanwhile(LogPosition machineApplied)
    {
        LogPosition newBase = machineApplied.Index > _groupLog.State.LogBasePosition.Index ? machineApplied : _groupLog.State.LogBasePosition;
        Term term = _groupLog.State.HardState.Term > newBase.Term ? _groupLog.State.HardState.Term : newBase.Term;
        return new RaftRestore
        {
            HardState = new HardState(term, NodeId.None, newBase.Index),
            Base = newBase,
            Configuration = LatestConfigurationWithCommittedIdentity(LogIndex.Max(_groupLog.State.HardState.Commit, newBase.Index)),
            Last = newBase.Index,
            Applied = newBase.Index,
        };
    }

    // Returns the newest configuration, but with the committed identity, because the core treats the result as committed. An identity that only a
    // deposed leader appended would make the other members mistake this one for a member of another cluster.
    private Configuration LatestConfigurationWithCommittedIdentity(LogIndex commitIndex)
    {
        Configuration latestConfiguration = _groupLog.LatestReadableConfiguration(_groupLog.LastConfigurationIndex);
        Configuration committedConfiguration = _groupLog.LatestReadableConfiguration(commitIndex);
        return latestConfiguration.Identity == committedConfiguration.Identity ? latestConfiguration : new Configuration(
            latestConfiguration.Voters, latestConfiguration.VotersOutgoing, latestConfiguration.Learners, latestConfiguration.LearnersNext,
            latestConfiguration.AutoLeave, latestConfiguration.Joining, latestConfiguration.Witnesses,
            latestConfiguration.Incarnations, latestConfiguration.Addresses, latestConfiguration.Format)
        { Identity = committedConfiguration.Identity, HasChanged = committedConfiguration.HasChanged };
    }

    /// <summary>
    /// Whether the readable part of a damaged log shows that this member was removed. A removed member needs no repair, and the other members might
    /// not serve one.
    /// </summary>
    /// <param name="self">This member's ID.</param>
    /// <param name="machineApplied">The last command that the state machine has applied, which is therefore committed.</param>
    public bool IsRemoved(NodeId self, LogPosition machineApplied) =>
        !Damage.IsNone && _groupLog.IsMemberRemoved(self, LogIndex.Max(_groupLog.State.HardState.Commit, machineApplied.Index));

    /// <summary>
    /// Releases the log through the state machine's durable position, if that covers all missing entries. Use it only if no other member could need
    /// those entries from this one.
    /// </summary>
    /// <param name="machineDurable">The last command that is durable in the state machine.</param>
    /// <returns>Whether the damage is gone.</returns>
    public bool TryRelease(LogPosition machineDurable)
    {
        if (Damage.IsDoubtful || !IncludesAllHoles(machineDurable))
            return false;
        try
        {
            RaftGroupLog.ReleasePrefixes([(_groupLog, machineDurable)]);
        }
        catch (Storage.StorageCorruptException)
        {
            // The log cannot be released, because the configuration at that position is among the missing entries.
            return false;
        }
        _groupLog.RefreshDamage();
        return Damage.IsNone;
    }

    /// <summary>Returns entries for a member with a damaged log, or none if this log lacks them. Must not run concurrently with a write.</summary>
    /// <param name="ask">The entries that the member lacks.</param>
    public RepairAnswer Serve(RepairAsk ask)
    {
        ArgumentNullException.ThrowIfNull(ask);
        (long firstIndex, long lastIndex, long anchorIndex) = (ask.Hole.First.Value, ask.Hole.Last.Value, ask.Hole.Anchor.Index.Value);
        (WriteAheadLog log, long walGroupId) = (_groupLog.Log, _groupLog.WalGroupId);
        List<WalEntry> walEntries = [];
        bool hasEntries = firstIndex > _groupLog.State.LogBasePosition.Index.Value && firstIndex >= log.FirstIndex(walGroupId)
            && anchorIndex <= log.LastIndex(walGroupId)
            && log.Tag(walGroupId, anchorIndex) == ask.Hole.Anchor.Term.Value;
        try
        {
            if (hasEntries)
                log.Read(walGroupId, firstIndex, lastIndex, ResponseBytesMax, walEntries);
        }
        catch (Storage.StorageCorruptException)
        {
            // This log is damaged too, but the entries read before the damage are valid.
        }
        // A witness's stripped commands must not replace the requester's own.
        return new RepairAnswer(ask.Group, ask.Hole, StrippedEntries.TakeWhileWhole(WalEntryConverter.ToRaftEntries(walEntries)));
    }

    /// <summary>Writes missing entries back into the log.</summary>
    /// <param name="entries">Entries of the holes, from a log that contains the holes' anchors.</param>
    /// <exception cref="Storage.StorageException">They could not be written.</exception>
    public void Mend(ReadOnlySpan<Entry> entries)
    {
        _batch.Clear();
        foreach (Entry entry in entries)
            _batch.AddRepair(_groupLog.WalGroupId, entry.Index.Value, entry.Term.Value, (byte)entry.Kind, entry.Payload.Span);
        _groupLog.Log.Append(_batch);
        _groupLog.RefreshDamage();
    }

    /// <summary>Records that the log has lost entries, so that the member must be readmitted.</summary>
    public void Doubt()
    {
        _groupLog.WriteState(_groupLog.State with { MayHaveLostData = true });
        _groupLog.RefreshDamage();
    }

    /// <summary>
    /// Gives up a log and a state that lack commands, with one write. The group keeps its term and vote, and rejoins under a new incarnation.
    /// </summary>
    /// <param name="epoch">A random, nonzero number for the new incarnation.</param>
    internal void SetAside(long epoch)
    {
        _groupLog.State = _groupLog.State with { NeedsStateRebuild = true, RebuildsSinceLastMatch = 0 };
        _groupLog.AwaitsRejoin = true;
        BeginAnew(epoch, LogPosition.Zero);
    }

    /// <summary>
    /// Discards the damaged log and keeps copies of its files. The group continues from the state machine's state under a new incarnation, which the
    /// other members have yet to admit.
    /// </summary>
    /// <param name="epoch">A random, nonzero number for the new incarnation.</param>
    /// <param name="machineApplied">The last command that the state machine has applied.</param>
    /// <returns>The names of the copies.</returns>
    /// <exception cref="Storage.StorageException">There is no room for the copies, or the log cannot be written.</exception>
    public IReadOnlyList<string> BeginAnew(long epoch, LogPosition machineApplied)
    {
        IReadOnlyList<string> damagedFileCopies = _groupLog.Log.CopyDamaged();
        HardState hardState = _groupLog.State.HardState;
        Term term = hardState.Term > machineApplied.Term ? hardState.Term : machineApplied.Term;
        NodeId vote = term == hardState.Term ? hardState.VotedFor : NodeId.None;
        // Keep the format that was active at the state machine's position, until the new log specifies another. If damage has destroyed that
        // information, later entries would be misread, so the state must first be replaced by a snapshot.
        LogFormat? format = _groupLog.FormatAt(machineApplied);
        Configuration emptyConfiguration = format is { } knownFormat ? new Configuration([], format: knownFormat) : Configuration.Empty;
        PersistedGroupState newState = new(new HardState(term, vote, machineApplied.Index), machineApplied, emptyConfiguration)
        {
            LogIncarnationEpoch = epoch,
            NeedsStateRebuild = _groupLog.State.NeedsStateRebuild || format is null,
            RebuildsSinceLastMatch = _groupLog.State.RebuildsSinceLastMatch,
        };
        _groupLog.RedirectToWalGroup(WalGroupIdAllocator.Allocate(_groupLog.Log), newState);
        return damagedFileCopies;
    }
}
