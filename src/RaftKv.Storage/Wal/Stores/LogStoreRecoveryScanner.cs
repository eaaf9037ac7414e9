namespace RaftKv.Storage.Wal;

/// <summary>Reads everything in an <see cref="ILogStore"/> and reports any damage, without changing it.</summary>
internal sealed class LogStoreRecoveryScanner(FailStopLogStoreWrapper store)
{
    private readonly List<WalDamage> _damage = [];
    private readonly List<long> _groupsWithPossibleLoss = [];
    private bool _hasLostFlushes;

    public WalRecoveryReport Report =>
        new() { Damage = _damage, DoubtfulGroups = [.. _groupsWithPossibleLoss.Distinct().Order()], MayLackGroups = _hasLostFlushes };

    public static string DescribeLoss(long group, long firstIndex, long lastIndex) =>
        (firstIndex == lastIndex ? $"entry {firstIndex} of group {group} is" : $"entries {firstIndex} to {lastIndex} of group {group} are")
            + " missing or damaged";

    /// <summary>The log's identity and its groups; null when the store holds no log.</summary>
    /// <exception cref="StorageException">The list of groups cannot be read.</exception>
    public (long Identity, long[] Groups)? ReadManifest()
    {
        if (store.ReadHardState(LogStoreCodec.ManifestGroupId) is not { } record)
            return null;
        (byte version, long identity, long[] groupIds) = LogStoreCodec.DecodeManifest(record)
            ?? throw new StorageCorruptException(
                store.StoreTypeName, 0, $"the list of groups (stored as the hard state of group {LogStoreCodec.ManifestGroupId}) is damaged");
        if (version == LogStoreCodec.FormatVersion)
            return (identity, groupIds);
        string description = $"the log has format {version}, but this version reads format {LogStoreCodec.FormatVersion}";
        throw new WalFormatException(new WalDamage(WalDamageKind.NewerFormat, store.StoreTypeName, 0, 0, description, [], false));
    }

    /// <summary>
    /// Compares the store's flush count with the recorded one. If the store has lost flushes, any group may lack entries or have an old hard state.
    /// </summary>
    public void DetectLostFlushes(FlushCountFile flushCountFile, long[] groupIds)
    {
        if (store.StartCountingFlushes(flushCountFile) is not (> 0 and var lostFlushCount))
            return;
        _hasLostFlushes = true;
        _groupsWithPossibleLoss.AddRange(groupIds);
        string description =
            $"its last {lostFlushCount} of the {flushCountFile.FlushCount} flushes that {flushCountFile.Path} records are lost; "
            + "to continue without them, delete that file";
        _damage.Add(new WalDamage(WalDamageKind.Records, store.StoreTypeName, 0, 0, description, [], LossIsKnown: false));
    }

    public LogStoreGroupState ReadGroup(long groupId)
    {
        if (LogStoreCodec.DecodeState(store.ReadHardState(groupId), groupId) is not var (firstIndex, lastIndex, state))
        {
            _groupsWithPossibleLoss.Add(groupId);
            AddDamage(0, $"the hard state of group {groupId} is missing or damaged", new WalLoss(groupId, 1, 0, State: true));
            return new LogStoreGroupState(1, default) { MayHaveOrphanEntries = true };
        }
        LogStoreGroupState group = new(firstIndex, state);
        while (group.LastIndex < lastIndex && store.ReadIntactEntries(groupId, group.LastIndex + 1, lastIndex, AddEntry) is { } lostIndex)
        {
            group.AddEntry(lostIndex, WriteAheadLog.UnknownTag);
            RecordLostEntry(groupId, lostIndex);
        }
        return group;

        bool AddEntry(WalEntry entry)
        {
            group.AddEntry(entry.Index, entry.Tag);
            return true;
        }
    }

    // Records a lost entry. Consecutive entries are combined into one finding.
    private void RecordLostEntry(long group, long index)
    {
        long firstIndex = index;
        if (_damage is [.., { Lost: [var previousLoss] }] && previousLoss.Group == group && previousLoss.LastIndex == index - 1)
        {
            firstIndex = previousLoss.FirstIndex;
            _damage.RemoveAt(_damage.Count - 1);
        }
        AddDamage(firstIndex, DescribeLoss(group, firstIndex, index), new WalLoss(group, firstIndex, index, State: false));
    }

    private void AddDamage(long index, string description, WalLoss loss) =>
        _damage.Add(new WalDamage(WalDamageKind.Records, store.StoreTypeName, index, 0, description, [loss], LossIsKnown: !loss.State));
}
