using RaftKv.Node.Start;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Persistence;

/// <summary>Stores one group's entries and hard state in a write-ahead log. This is the only place that maps Raft types to storage types.</summary>
/// <remarks>
/// Use <see cref="Write"/>, <see cref="Stage"/>, <see cref="Release"/>, <see cref="Repair"/> and <see cref="Replacement"/> from one thread at a time.
/// <see cref="Read"/> may run concurrently with them.
/// </remarks>
internal sealed class EntryStore
{
    private const long ReadBytesMax = 4 * 1024 * 1024;

    private readonly RaftGroupLog _groupLog;
    private readonly WalBatch _batch = new();
    private (PersistedGroupState? State, byte[] Bytes) _lastEncoded = (null, []);

    /// <summary>Opens a group in an open log.</summary>
    /// <param name="log">The log. The caller retains ownership.</param>
    /// <param name="group">The group within it.</param>
    /// <param name="founding">The initial configuration, used if nothing is stored for the group.</param>
    /// <exception cref="RaftKvException">The stored state was written by a later version.</exception>
    public EntryStore(WriteAheadLog log, GroupId group, Configuration founding)
    {
        ArgumentNullException.ThrowIfNull(log);
        _groupLog = new RaftGroupLog(log, group, founding);
        Replacement = new StateReplacement(_groupLog);
        Repair = new EntryRepair(_groupLog, Replacement);
        NewClusterWriter = new NewClusterLogWriter(_groupLog);
    }

    /// <summary>Whether nothing has ever been stored for the group.</summary>
    public bool IsFresh => _groupLog.WasEmptyAtOpen;

    /// <summary>Detects and repairs damage in the group's log.</summary>
    public EntryRepair Repair { get; }

    /// <summary>Records snapshot installations and untrusted state.</summary>
    public StateReplacement Replacement { get; }

    /// <summary>The group's members, or null if none are recorded or the log is damaged.</summary>
    internal PersistedMembership? MembershipInLog => IsFresh || !Repair.Damage.IsNone ? null : _groupLog.ReadMembership();

    /// <summary>The file with the state machine's state, for errors. Null if it is unknown.</summary>
    internal string? StatePath { get; set; }

    /// <summary>Starts the group in a new cluster, or moves it to another one.</summary>
    internal NewClusterLogWriter NewClusterWriter { get; }

    /// <summary>
    /// Returns the incarnation that the group's messages carry. It differs from the process's incarnation if the group's log has been lost since that
    /// incarnation was generated.
    /// </summary>
    /// <param name="host">The process's incarnation.</param>
    public long Incarnation(long host)
    {
        long incarnation = host ^ _groupLog.State.LogIncarnationEpoch;
        return incarnation == 0 ? host : incarnation;
    }

    /// <summary>The configuration at the log's base.</summary>
    public Configuration Configuration => _groupLog.State.BaseConfiguration;

    /// <summary>The last entry that the log no longer holds, regardless of the state machine's position.</summary>
    public LogPosition Base => _groupLog.State.LogBasePosition;

    /// <inheritdoc cref="RaftGroupLog.WalGroupId"/>
    internal long WalGroupId => _groupLog.WalGroupId;

    /// <summary>The last durable entry.</summary>
    internal LogIndex LastIndex => new(_groupLog.Log.LastIndex(_groupLog.WalGroupId));

    /// <summary>The last entry that the log records as committed.</summary>
    internal LogIndex CommitIndex => _groupLog.State.HardState.Commit;

    /// <summary>The newest readable configuration, committed or not.</summary>
    internal Configuration LatestConfiguration => _groupLog.LatestReadableConfiguration(_groupLog.LastConfigurationIndex);

    /// <summary>Whether the committed and the latest configuration record this disk as a witness's, so that the log fits an empty state.</summary>
    internal bool IsCommittedWitness(NodeId self, long incarnation) => Repair.Damage.IsNone && !Replacement.IsInstalling
        && Array.TrueForAll(
            [LatestConfiguration, _groupLog.LatestReadableConfiguration(CommitIndex)], new DataGapTracker(self, incarnation).RecordsAsWitness)
        && _groupLog.CompareState(self, LogPosition.Zero) == StateCondition.Fits;

    /// <inheritdoc cref="RaftGroupLog.FormatAt"/>
    internal LogFormat? FormatAt(LogPosition position) => _groupLog.FormatAt(position);

    /// <summary>Runs stages 7 and 8 of <see cref="StartPolicy"/>, for a start and for its forecast.</summary>
    /// <returns>The plan that was followed, or a refusal for <see cref="CreateRefusal"/>.</returns>
    internal StartPlan PrepareStart(NodeId self, LogPosition machineDurable, LogPosition machineApplied, bool supportsSnapshots)
    {
        // A state that the log can rebuild is trusted again below, but its start is still a repair.
        StartPlan rebuildPlan = _groupLog.State.NeedsStateRebuild ? new(StartAction.Repair, StartReason.DamagedState) : default;
        return Repair.PrepareRepair(self, machineDurable, machineApplied)
            .Then(Replacement.PrepareRebuild(self, machineApplied, supportsSnapshots)).Then(rebuildPlan);
    }

    /// <summary>Says what the log or the state lacks, and what to do.</summary>
    internal RaftKvException CreateRefusal(StartReason reason, LogPosition machineApplied)
    {
        string stateText = StatePath is null ? "The state machine's state" : $"The state in {StatePath}";
        return reason switch
        {
            StartReason.StateAheadOfLog => RaftGroupLog.DamagedLogError(
                $"Log entries are missing. {stateText} includes entry {machineApplied}, but the log (*.wal) ends at {_groupLog.EndIndex}. "
                + NodeErrorFactory.LostFilesAdvice),
            StartReason.LostState => RaftGroupLog.DamagedLogError(
                $"{stateText} is missing or too old: it ends at entry {machineApplied.Index}, but the log begins after {Base}. "
                + NodeErrorFactory.LostFilesAdvice),
            _ => NodeErrorFactory.IrreparableLog(Repair.Damage.Places),
        };
    }

    /// <summary>Returns the state that the core starts from. First completes or abandons any installation that a crash interrupted.</summary>
    /// <param name="self">This member's ID.</param>
    /// <param name="machineApplied">The last command that the state machine has applied.</param>
    /// <exception cref="RaftKvException">
    /// The state machine is ahead of the log, or the log has released entries that the state machine needs.
    /// </exception>
    public RaftRestore Restore(NodeId self, LogPosition machineApplied)
    {
        Replacement.ResolvePendingInstall(machineApplied);
        (WriteAheadLog log, long walGroupId) = (_groupLog.Log, _groupLog.WalGroupId);
        LogPosition basePosition = _groupLog.State.LogBasePosition;
        // Finish releasing the log's prefix, in case a crash interrupted that. Skipped entries stay until their new base is durable.
        if (log.FirstIndex(walGroupId) <= basePosition.Index.Value && !Repair.HasSkippedEntries)
            log.Release(walGroupId, basePosition.Index.Value);
        LogIndex lastIndex = _groupLog.EndIndex;
        // A start has already decided this. Other callers have no member to rebuild the state from.
        if (StartPolicy.PlanState(new StateFacts(_groupLog.CompareState(self, machineApplied), CanBeRebuilt: false)) is { IsRefusal: true } refusal)
            throw CreateRefusal(refusal.Reason, machineApplied);
        if (lastIndex > basePosition.Index && log.FirstIndex(walGroupId) > basePosition.Index.Next.Value)
            throw RaftGroupLog.DamagedLogError($"The log should begin after {basePosition}, but its first entry is {log.FirstIndex(walGroupId)}.");
        IReadOnlyList<ConfigurationEntry> configurations = _groupLog.ReadConfigurations(lastIndex);
        return new RaftRestore
        {
            HardState = _groupLog.State.HardState,
            Base = basePosition,
            Configuration = _groupLog.State.BaseConfiguration,
            TermRuns = ReadTermStarts(basePosition.Index, lastIndex),
            Last = lastIndex,
            Applied = LogIndex.Max(basePosition.Index, machineApplied.Index),
            Configurations = configurations,
        };
    }

    /// <summary>Returns the index of the last readable, committed configuration that includes a member, or null if there is none.</summary>
    /// <param name="self">The member.</param>
    public LogIndex? AdmittedAt(NodeId self) => _groupLog.LastCommittedConfigIndexWith(self);

    /// <summary>As <see cref="AdmittedAt(NodeId)"/>, but null if that configuration is a former cluster's, where the ID was another's.</summary>
    internal LogIndex? AdmittedAt(NodeId self, Func<Configuration, bool> isInherited) =>
        AdmittedAt(self) is { } index && !isInherited(_groupLog.LatestReadableConfiguration(index)) ? index : null;

    /// <summary>Makes the batches of some Readys durable, with one write and one flush.</summary>
    /// <param name="readys">In the order of their numbers.</param>
    /// <exception cref="Storage.StorageException">
    /// The write failed. Nothing in it may be acknowledged, and the log accepts no further writes.
    /// </exception>
    public void Write(IReadOnlyList<Ready> readys)
    {
        _batch.Clear();
        Stage(readys, _batch);
        _groupLog.Log.Append(_batch);
    }

    /// <summary>Adds the batches of some Readys to a WAL batch that other groups may share. The caller appends it to the log.</summary>
    /// <param name="readys">In the order of their numbers.</param>
    /// <param name="batch">Every later call assumes that this batch is durable. If appending it fails, the group must not be used again.</param>
    public void Stage(IReadOnlyList<Ready> readys, WalBatch batch)
    {
        ArgumentNullException.ThrowIfNull(readys);
        ArgumentNullException.ThrowIfNull(batch);
        PersistedGroupState state = _groupLog.State;
        for (int i = 0; i < readys.Count; i++)
        {
            if (readys[i].Persist is not { } persistRequest)
                continue;
            if (persistRequest.HardState is { } hardState)
            {
                // A stored term or vote is never taken back.
                HardState storedHardState = state.HardState;
                Invariant.Check(hardState.Term >= storedHardState.Term);
                Invariant.Check(hardState.Term > storedHardState.Term || storedHardState.VotedFor == NodeId.None
                    || hardState.VotedFor == storedHardState.VotedFor);
                state = state with { HardState = hardState };
            }
            Invariant.Check(persistRequest.Entries.IsEmpty
                || (state.PendingInstall is null && persistRequest.Entries.Span[0].Index > state.LogBasePosition.Index));
            state = state.WithEntriesAppended(persistRequest.Entries.Span);
            foreach (Entry entry in persistRequest.Entries.Span)
                batch.AddEntry(_groupLog.WalGroupId, entry.Index.Value, entry.Term.Value, (byte)entry.Kind, entry.Payload.Span);
        }
        bool hasStateChanged = !ReferenceEquals(state, _groupLog.State);
        if (hasStateChanged || IsFresh && _groupLog.Log.State(_groupLog.WalGroupId).IsEmpty)
            batch.SetState(_groupLog.WalGroupId, Encode(state));
        _groupLog.State = state;
    }

    /// <summary>Reads entries up to a size limit, but at least one. Returns fewer, or none, if the log was truncated in the meantime.</summary>
    public ReadOnlyMemory<Entry> Read(LogRange range)
    {
        List<WalEntry> walEntries = [];
        long lastIndex = Math.Min(range.Last.Value, _groupLog.Log.LastIndex(_groupLog.WalGroupId));
        if (range.First.Value > lastIndex || range.First.Value < _groupLog.Log.FirstIndex(_groupLog.WalGroupId))
            return default;
        try
        {
            _groupLog.Log.Read(_groupLog.WalGroupId, range.First.Value, lastIndex, Math.Min(ReadBytesMax, range.BytesMax), walEntries);
        }
        catch (ArgumentOutOfRangeException)
        {
            // A truncation or release has changed the log since the range was checked. The core requests the remaining entries again.
            return default;
        }
        return WalEntryConverter.ToRaftEntries(walEntries);
    }

    /// <inheritdoc cref="RaftGroupLog.ReadableConfigurations"/>
    internal Configuration[] ReadableConfigurations() => _groupLog.ReadableConfigurations();

    /// <summary>Whether a command lacks its payload. If none does, this reads the whole log.</summary>
    internal bool HasStrippedEntries() => ReadIntactEntries(Base.Index).Any(StrippedEntries.IsStripped);

    /// <summary>Reads every intact command, without its envelope.</summary>
    internal IEnumerable<ReadOnlyMemory<byte>> ReadCommands() => ReadIntactEntries(Base.Index)
        .Where(static entry => entry.Kind == EntryKind.Command && CommandEnvelopeCodec.TryReadHeader(entry.Payload.Span, out _, out _, out _))
        .Select(static entry => entry.Payload[CommandEnvelopeCodec.HeaderBytes..]);

    /// <summary>Reads the entries after an index, and leaves out those that a damaged log has lost.</summary>
    internal IEnumerable<Entry> ReadIntactEntries(LogIndex after)
    {
        (WriteAheadLog log, long walGroupId) = (_groupLog.Log, _groupLog.WalGroupId);
        List<WalEntry> page = [];
        for (long next = Math.Max(after.Next.Value, log.FirstIndex(walGroupId)); next <= LastIndex.Value; next += Math.Max(1, page.Count))
        {
            page.Clear();
            try
            {
                if (log.Tag(walGroupId, next) != WriteAheadLog.UnknownTag)
                    log.Read(walGroupId, next, LastIndex.Value, ReadBytesMax, page);
            }
            catch (Storage.StorageCorruptException) when (!Repair.Damage.IsNone)
            {
                // The page has the entries before the damaged one.
            }
            ReadOnlyMemory<Entry> entries = WalEntryConverter.ToRaftEntries(page);
            for (int i = 0; i < entries.Length; i++)
                yield return entries.Span[i];
        }
    }

    /// <summary>Releases the log's prefix. The new base is durable before any entry is removed.</summary>
    /// <param name="through">The last entry to release. It must be stored, committed and applied.</param>
    /// <returns>The position after which the log now begins.</returns>
    public LogPosition Release(LogIndex through)
    {
        ReleaseTogether([(this, through)]);
        return Base;
    }

    /// <summary>As <see cref="Release"/>, for different groups of one log, with one flush for all.</summary>
    internal static void ReleaseTogether(IEnumerable<(EntryStore Store, LogIndex Through)> releases) =>
        RaftGroupLog.ReleasePrefixes([.. releases.Select(static release => (release.Store._groupLog, release.Store.PositionOf(release.Through)))]);

    // Encodes the current state as Stage has changed it. Most writes change only the commit index, and encoding the configuration again
    // would cost more than the rest of a small write.
    private byte[] Encode(PersistedGroupState state)
    {
        if (ReferenceEquals(_lastEncoded.State, _groupLog.State) && state.ConfigurationIndexes == _groupLog.State.ConfigurationIndexes)
            state.WriteHardStateInto(_lastEncoded.Bytes);
        else
            _lastEncoded.Bytes = state.Encode();
        _lastEncoded.State = state;
        return _lastEncoded.Bytes;
    }

    private LogPosition PositionOf(LogIndex index) => new(new Term(_groupLog.Log.Tag(WalGroupId, index.Value)), index);

    private List<LogPosition> ReadTermStarts(LogIndex baseIndex, LogIndex lastIndex)
    {
        List<LogPosition> termStarts = [];
        if (lastIndex == baseIndex)
            return termStarts;
        foreach ((long firstIndex, long termTag) in _groupLog.Log.TagRuns(_groupLog.WalGroupId))
        {
            // The log may still hold released entries, so a run that spans the base is clipped to start after it.
            LogPosition termStart = new(new Term(termTag), LogIndex.Max(new LogIndex(firstIndex), baseIndex.Next));
            if (termStarts.Count > 0 && termStarts[^1].Index == termStart.Index)
                termStarts[^1] = termStart;
            else
                termStarts.Add(termStart);
        }
        return termStarts;
    }
}
