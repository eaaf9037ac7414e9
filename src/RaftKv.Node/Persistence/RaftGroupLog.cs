using RaftKv.Node.Start;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Persistence;

/// <summary>One group's part of a write-ahead log: its number in the log, its stored state, and its configurations.</summary>
internal sealed class RaftGroupLog
{
    private const long ReadBytesMax = 1024 * 1024;

    private readonly WalBatch _batch = new();

    public RaftGroupLog(WriteAheadLog log, GroupId group, Configuration initialConfiguration)
    {
        Log = log;
        RaftGroupId = WalGroupId = group.Value;
        ReadOnlyMemory<byte> encodedState = log.State(WalGroupId);
        WasEmptyAtOpen = encodedState.IsEmpty;
        State = WasEmptyAtOpen
            ? new PersistedGroupState(default, LogPosition.Zero, initialConfiguration)
            {
                LogIncarnationEpoch = LogDamageRecorder.EpochForNewGroup(log),
                MayHaveLostData = LogDamageRecorder.WasPreviousLogQuarantined(log),
            }
            : DecodeState(encodedState);
        if (State.MovedToWalGroupId != 0)
            FollowWalGroupRedirect(State.MovedToWalGroupId);
        Damage = GroupDamage.FindInLog(log, WalGroupId, State);
    }

    public WriteAheadLog Log { get; }

    /// <summary>The group's ID.</summary>
    public long RaftGroupId { get; }

    /// <summary>The number under which the log stores the group. It equals the group's ID until the group's log is discarded.</summary>
    public long WalGroupId { get; private set; }

    /// <summary>The state that is stored or about to be stored.</summary>
    public PersistedGroupState State { get; set; }

    /// <summary>Whether nothing was stored for the group when it was opened.</summary>
    public bool WasEmptyAtOpen { get; }

    /// <summary>The damage found by the last check.</summary>
    public GroupDamage Damage { get; private set; }

    /// <summary>Whether a redirect must record that the group's empty log is no tombstone.</summary>
    public bool AwaitsRejoin { get; set; }

    public void RefreshDamage() => Damage = GroupDamage.FindInLog(Log, WalGroupId, State);

    public void WriteState(PersistedGroupState state)
    {
        _batch.Clear();
        _batch.SetState(WalGroupId, state.Encode());
        Log.Append(_batch);
        State = state;
    }

    /// <summary>Restarts the group under a new number, and stores a redirect to it under the group's ID.</summary>
    public void RedirectToWalGroup(long walGroupId, PersistedGroupState state)
    {
        long previousWalGroupId = WalGroupId;
        _batch.Clear();
        _batch.SetState(walGroupId, state.Encode());
        PersistedGroupState redirect = new(default, LogPosition.Zero, Configuration.Empty) { MovedToWalGroupId = walGroupId };
        _batch.SetState(RaftGroupId, (redirect with { NeedsStateRebuild = AwaitsRejoin }).Encode());
        Log.Append(_batch);
        Log.Release(previousWalGroupId, Log.LastIndex(previousWalGroupId));
        (WalGroupId, State, Damage) = (walGroupId, state, GroupDamage.None);
    }

    /// <summary>The last entry that is known to carry a configuration, or the base.</summary>
    public LogIndex LastConfigurationIndex => State.ConfigurationIndexes.Length == 0 ? State.LogBasePosition.Index : State.ConfigurationIndexes[^1];

    /// <summary>Releases the prefixes of different groups in one log. The new bases are durable before any entry is removed.</summary>
    public static void ReleasePrefixes(List<(RaftGroupLog Group, LogPosition NewBase)> releases)
    {
        List<(RaftGroupLog Group, PersistedGroupState State)> newStates =
            releases.ConvertAll(static release => (release.Group, release.Group.StateWithBase(release.NewBase)));
        (WriteAheadLog log, WalBatch batch) = (releases[0].Group.Log, releases[0].Group._batch);
        batch.Clear();
        foreach ((RaftGroupLog group, PersistedGroupState state) in newStates)
            batch.SetState(group.WalGroupId, state.Encode());
        log.Append(batch);
        foreach ((RaftGroupLog group, PersistedGroupState state) in newStates)
        {
            group.State = state;
            log.Release(group.WalGroupId, state.LogBasePosition.Index.Value);
        }
    }

    /// <summary>Returns the state of a log that begins after a later entry.</summary>
    public PersistedGroupState StateWithBase(LogPosition newBase) => State with
    {
        LogBasePosition = newBase,
        BaseConfiguration = ConfigurationAt(newBase.Index),
        ConfigurationIndexes = [.. State.ConfigurationIndexes.Where(index => index > newBase.Index)],
    };

    /// <summary>Reads every configuration after the base.</summary>
    public List<ConfigurationEntry> ReadConfigurations(LogIndex lastIndex)
    {
        List<ConfigurationEntry> configurations = [];
        foreach (LogIndex index in State.ConfigurationIndexes)
        {
            if (index > lastIndex)
                throw DamagedLogError($"Entry {index} should contain a membership configuration, but the log ends at {lastIndex}.");
            configurations.Add(new ConfigurationEntry(index, ReadConfiguration(index)));
        }
        return configurations;
    }

    /// <summary>Returns the newest readable configuration up to an index. In a damaged log, configuration entries may be missing.</summary>
    public Configuration LatestReadableConfiguration(LogIndex throughIndex)
    {
        for (int i = State.ConfigurationIndexes.Length - 1; i >= 0; i--)
        {
            if (State.ConfigurationIndexes[i] <= throughIndex && TryReadConfigurationAt(State.ConfigurationIndexes[i]) is { } configuration)
                return configuration;
        }
        return State.BaseConfiguration;
    }

    /// <summary>Returns the configuration at the base, and every later one that is readable.</summary>
    public Configuration[] ReadableConfigurations() =>
        [State.BaseConfiguration, .. State.ConfigurationIndexes.Select(TryReadConfigurationAt).OfType<Configuration>()];

    /// <summary>The last entry, or the base if the log has none.</summary>
    public LogIndex EndIndex => LogIndex.Max(State.LogBasePosition.Index, new LogIndex(Log.LastIndex(WalGroupId)));

    /// <summary>Compares a state machine's position with the log.</summary>
    public StateCondition CompareState(NodeId self, LogPosition machineApplied) =>
        machineApplied.Index > EndIndex ? StateCondition.AheadOfLog
        : machineApplied.Index < State.LogBasePosition.Index && NeedsState(self) ? StateCondition.BehindLog
        : StateCondition.Fits;

    // A witness needs no state, even if the entry that added it comes after the base.
    private bool NeedsState(NodeId member) => !State.BaseConfiguration.IsWitness(member) && !IsAddedAsWitness(member);

    private bool IsAddedAsWitness(NodeId member) => !State.BaseConfiguration.IsMember(member) && State.ConfigurationIndexes
        .Select(TryReadConfigurationAt).LastOrDefault(configuration => configuration?.IsMember(member) == true)?.IsWitness(member) == true;

    /// <summary>Returns the format that was active at an entry, or null if damage has made that unknown.</summary>
    /// <param name="position">The position of a committed entry.</param>
    public LogFormat? FormatAt(LogPosition position)
    {
        LogIndex index = position.Index;
        if (index == LogIndex.Zero)
            return LogFormat.First;
        if (index < State.LogBasePosition.Index || index.Value > Math.Max(State.LogBasePosition.Index.Value, Log.LastIndex(WalGroupId)))
            return null;
        // If the latest stored state is lost, the surviving one may predate an entry that raised the format, so scan the entries.
        return Damage.IsDoubtful && index > State.LogBasePosition.Index ? ScanEntriesForFormatAt(position) : TryReadConfigurationAt(index)?.Format;
    }

    /// <summary>Returns the members of the last configuration, committed or not, or null if it has none.</summary>
    public PersistedMembership? ReadMembership()
    {
        Configuration[] configurations = [State.BaseConfiguration, .. State.ConfigurationIndexes.Select(ReadConfiguration)];
        Configuration currentConfiguration = configurations[^1];
        if (currentConfiguration.Members() is not [var firstMember, ..] members)
            return null;
        bool isLogUncompacted = State.LogBasePosition.Index == LogIndex.Zero;
        bool hasUnchangedMembers = currentConfiguration.Identity != 0
            ? !currentConfiguration.HasChanged
            : isLogUncompacted && Array.TrueForAll(configurations, configuration => configuration.Members().AsSpan().SequenceEqual(members));
        // A member that has ever had peers has a recorded address, so a sole member without an address has always been alone.
        bool wasAlwaysSingleMember = members.Length == 1 && currentConfiguration.AddressOf(firstMember) is null;
        return new PersistedMembership(configurations, hasUnchangedMembers || wasAlwaysSingleMember);
    }

    /// <summary>Returns the index of the last readable, committed configuration that includes a member, or null if there is none.</summary>
    public LogIndex? LastCommittedConfigIndexWith(NodeId member)
    {
        for (int i = State.ConfigurationIndexes.Length - 1; i >= 0; i--)
        {
            LogIndex index = State.ConfigurationIndexes[i];
            if (index <= State.HardState.Commit && TryReadConfigurationAt(index)?.IsMember(member) == true)
                return index;
        }
        // An initial member counts as admitted only once it has received an entry. Before that, it may never have belonged to the group.
        bool hasEntries = State.LogBasePosition.Index > LogIndex.Zero || Log.LastIndex(WalGroupId) > 0;
        return hasEntries && State.BaseConfiguration.IsMember(member) ? State.LogBasePosition.Index : null;
    }

    /// <summary>
    /// Whether a committed configuration excludes a former member, and no later one includes it. False if a configuration is unreadable.
    /// </summary>
    public bool IsMemberRemoved(NodeId member, LogIndex commitIndex)
    {
        if (LastCommittedConfigIndexWith(member) is null)
            return false;
        for (int i = State.ConfigurationIndexes.Length - 1; i >= 0; i--)
        {
            LogIndex index = State.ConfigurationIndexes[i];
            if (TryReadConfigurationAt(index)?.IsMember(member) != false)
                return false;
            if (index <= commitIndex)
                return true;
        }
        return false;
    }

    public static RaftKvException DamagedLogError(string message) =>
        new(message, WriteOutcome.NotApplied) { Error = RaftKvError.Storage };

    private static PersistedGroupState DecodeState(ReadOnlyMemory<byte> encodedState) => PersistedGroupState.Decode(encodedState.Span)
        ?? throw DamagedLogError("The Raft state in the log was written by an unsupported version of RaftKv.");

    // Follows a redirect to the group's new number. If the redirect may have lost data (IsDoubtful), the group is marked the same way.
    private void FollowWalGroupRedirect(long walGroupId)
    {
        bool mayHaveLostData = State.MayHaveLostData;
        ReadOnlyMemory<byte> encodedState = Log.State(walGroupId);
        WalGroupId = walGroupId;
        State = encodedState.IsEmpty
            ? new PersistedGroupState(default, LogPosition.Zero, Configuration.Empty) { MayHaveLostData = true }
            : DecodeState(encodedState);
        if (mayHaveLostData && !State.MayHaveLostData)
            State = State with { MayHaveLostData = true };
    }

    private Configuration ConfigurationAt(LogIndex index)
    {
        LogIndex entryIndex = State.ConfigurationIndexes.LastOrDefault(configurationIndex => configurationIndex <= index);
        return entryIndex == LogIndex.Zero ? State.BaseConfiguration : ReadConfiguration(entryIndex);
    }

    private Configuration? TryReadConfigurationAt(LogIndex index)
    {
        try
        {
            return ConfigurationAt(index);
        }
        catch (Exception e) when (e is Storage.StorageCorruptException or ArgumentOutOfRangeException or RaftKvException)
        {
            return null;
        }
    }

    private LogFormat? ScanEntriesForFormatAt(LogPosition position)
    {
        long configurationIndex = State.ConfigurationIndexes.LastOrDefault(entry => entry <= position.Index, State.LogBasePosition.Index).Value;
        if (Log.FirstIndex(WalGroupId) > configurationIndex + 1 || Log.Tag(WalGroupId, position.Index.Value) != position.Term.Value
            || TryReadConfigurationAt(position.Index) is not { } configuration)
        {
            return null;
        }
        LogFormat format = configuration.Format;
        List<WalEntry> entries = [];
        try
        {
            for (long nextIndex = configurationIndex + 1; nextIndex <= position.Index.Value; nextIndex = entries[^1].Index + 1)
            {
                entries.Clear();
                Log.Read(WalGroupId, nextIndex, position.Index.Value, ReadBytesMax, entries);
                foreach (WalEntry entry in entries.Where(entry => entry.Kind == (byte)EntryKind.Configuration))
                {
                    if (!ConfigurationCodec.TryDecode(entry.Payload.Span, out Configuration laterConfiguration))
                        return null;
                    format = laterConfiguration.Format;
                }
            }
            return format;
        }
        catch (Storage.StorageCorruptException)
        {
            return null;
        }
    }

    private Configuration ReadConfiguration(LogIndex index)
    {
        List<WalEntry> walEntries = [];
        Log.Read(WalGroupId, index.Value, index.Value, long.MaxValue, walEntries);
        return ConfigurationCodec.TryDecode(walEntries[0].Payload.Span, out Configuration configuration)
            ? configuration
            : throw DamagedLogError($"Entry {index} should contain a membership configuration, but does not.");
    }
}
