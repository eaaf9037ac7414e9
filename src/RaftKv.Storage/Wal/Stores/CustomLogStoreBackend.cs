using System.Collections.Concurrent;
using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Wal;

/// <summary>A log in an application's <see cref="ILogStore"/>.</summary>
/// <remarks>
/// Each batch is one flush. A group's hard state includes its first and last index, so lost entries are detected. Queries that are served from memory
/// never wait for the store, and show only flushed data.
/// </remarks>
internal sealed class CustomLogStoreBackend : ILogBackend
{
    private const long CopyBatchBytes = 1 << 20;

    private readonly Lock _gate = new();
    private readonly FailStopLogStoreWrapper _store;
    private readonly ConcurrentDictionary<long, LogStoreGroupState> _groups;
    private bool _disposed;

    private CustomLogStoreBackend(
        FailStopLogStoreWrapper store, long identity, Dictionary<long, LogStoreGroupState> groups, WalRecoveryReport recoveryReport) =>
        (_store, LogIdentity, _groups, RecoveryReport) = (store, identity, new(groups), recoveryReport);

    public WalRecoveryReport RecoveryReport { get; }

    public long LogIdentity { get; }

    public IReadOnlyList<long> GroupIds => [.. _groups.Keys.Order()];

    // Always true, because a store reports a full disk only by throwing.
    public bool HasDiskSpace => true;

    public bool IsNearlyOutOfRoom => false;

    public bool CanErase => _store.CanErase;

    private FlushCountFile? FlushCountFile { get; init; }

    public static CustomLogStoreBackend? OpenExisting(ILogStore logStore, IStorageDirectory? flushCountDirectory)
    {
        FailStopLogStoreWrapper store = new(logStore);
        LogStoreRecoveryScanner scanner = new(store);
        if (scanner.ReadManifest() is not var (identity, groupIds))
            return null;
        FlushCountFile? flushCountFile = flushCountDirectory is null ? null : new FlushCountFile(flushCountDirectory, identity);
        if (flushCountFile is not null)
            scanner.DetectLostFlushes(flushCountFile, groupIds);
        return new CustomLogStoreBackend(store, identity, groupIds.ToDictionary(group => group, scanner.ReadGroup), scanner.Report)
        {
            FlushCountFile = flushCountFile,
        };
    }

    /// <summary>Creates a log that is empty, or that is a copy of another log.</summary>
    public static void Create(ILogStore logStore, long identity, ILogBackend? source)
    {
        FailStopLogStoreWrapper store = new(logStore);
        store.ApplyAndFlush(() =>
        {
            foreach (long group in source?.GroupIds ?? [])
                CopyGroup(source!, group, store);
            store.WriteHardState(LogStoreCodec.ManifestGroupId, LogStoreCodec.EncodeManifest(identity, source?.GroupIds ?? []));
        });
    }

    public void Append(WalBatch batch)
    {
        using (Uninterruptible.Enter(_gate))
        {
            ObjectDisposedException.ThrowIf(_disposed, this);
            if (!batch.IsEmpty)
                Commit(ComputeGroupsAfter(batch), () => WriteEntries(batch));
        }
    }

    public long FirstIndex(long groupId) => GetGroupOrEmpty(groupId).FirstIndex;

    public long LastIndex(long groupId) => GetGroupOrEmpty(groupId).LastIndex;

    public long TagAt(long groupId, long index) => RequireGroupWithRange(groupId, index, index).TagAt(index);

    public IReadOnlyList<(long FirstIndex, long Tag)> TagRuns(long groupId) => [.. GetGroupOrEmpty(groupId).TagRuns];

    public ReadOnlyMemory<byte> GetState(long groupId) => GetGroupOrEmpty(groupId).StateBlob;

    public int Read(long groupId, long firstIndex, long lastIndex, long maxBytes, List<WalEntry> destination)
    {
        (int initialCount, long bytes) = (destination.Count, 0);
        using (Uninterruptible.Enter(_gate))
        {
            ObjectDisposedException.ThrowIf(_disposed, this);
            RequireGroupWithRange(groupId, firstIndex, lastIndex);
            return _store.ReadIntactEntries(groupId, firstIndex, lastIndex, AddEntry) is { } lostIndex
                ? throw new StorageCorruptException(
                    _store.StoreTypeName, lostIndex, LogStoreRecoveryScanner.DescribeLoss(groupId, lostIndex, lostIndex))
                : destination.Count - initialCount;
        }

        bool AddEntry(WalEntry entry)
        {
            bytes += entry.Payload.Length;
            if (bytes <= maxBytes || entry.Index == firstIndex)
                destination.Add(entry);
            return bytes <= maxBytes;
        }
    }

    public void Release(long groupId, long throughIndex)
    {
        using (Uninterruptible.Enter(_gate))
        {
            ObjectDisposedException.ThrowIf(_disposed, this);
            if (throughIndex < GetGroupOrEmpty(groupId).FirstIndex)
                return;
            LogStoreGroupState updatedGroup = CopyForUpdate(groupId);
            updatedGroup.ReleaseThrough(throughIndex);
            Commit(new() { [groupId] = updatedGroup }, () => _store.Release(groupId, throughIndex));
        }
    }

    public void RetryReserveSpace() => ObjectDisposedException.ThrowIf(_disposed, this);

    public IReadOnlyList<string> CopyDamagedSegments() => [];

    public IReadOnlyList<string> DeleteDamagedSegments() => [];

    // A store erases all removed entries at once, so there is nothing to prepare.
    public void BeginErasure() => ObjectDisposedException.ThrowIf(_disposed, this);

    public bool TryFinishErasure()
    {
        using (Uninterruptible.Enter(_gate))
        {
            ObjectDisposedException.ThrowIf(_disposed, this);
            _store.EraseRemoved();
            return true;
        }
    }

    public void Dispose()
    {
        using (Uninterruptible.Enter(_gate))
        {
            _disposed = true;
            FlushCountFile?.Dispose();
        }
    }

    private static void CopyGroup(ILogBackend source, long groupId, FailStopLogStoreWrapper store)
    {
        LogStoreGroupState group = new(source.FirstIndex(groupId), source.GetState(groupId));
        List<WalEntry> entries = [];
        for (long lastIndex = source.LastIndex(groupId); group.LastIndex < lastIndex; entries.Clear())
        {
            source.Read(groupId, group.LastIndex + 1, lastIndex, CopyBatchBytes, entries);
            foreach (WalEntry entry in entries)
            {
                store.Append(groupId, entry.Index, entry.Tag, entry.Kind, entry.Payload.Span);
                group.AddEntry(entry.Index, entry.Tag);
            }
        }
        store.WriteHardState(groupId, LogStoreCodec.EncodeState(groupId, group));
    }

    private static WalRecordHeader ReadNextRecord(ref ReadOnlySpan<byte> remainingBytes, out ReadOnlySpan<byte> payload)
    {
        WalRecordHeader header = WalRecordHeader.DecodeUnchecked(remainingBytes);
        payload = remainingBytes.Slice(WalRecordHeader.SizeBytes, header.PayloadLength);
        remainingBytes = remainingBytes[header.RecordSize..];
        return header;
    }

    private LogStoreGroupState GetGroupOrEmpty(long groupId) => _groups.GetValueOrDefault(groupId, LogStoreGroupState.Empty);

    private LogStoreGroupState CopyForUpdate(long group) =>
        group is not (LogStoreCodec.ManifestGroupId or LogStoreCodec.FlushCountGroupId)
            ? GetGroupOrEmpty(group).Copy()
            : throw new ArgumentException($"Group {group} is reserved for the log itself.", nameof(group));

    private LogStoreGroupState RequireGroupWithRange(long groupId, long first, long lastIndex)
    {
        LogStoreGroupState groupState = GetGroupOrEmpty(groupId);
        if (first >= groupState.FirstIndex && lastIndex <= groupState.LastIndex && first <= lastIndex)
            return groupState;
        throw new ArgumentOutOfRangeException(
            nameof(first),
            $"Group {groupId} has entries {groupState.FirstIndex} to {groupState.LastIndex}, but entries {first} to {lastIndex} were requested.");
    }

    // Computes the groups' state after a batch. An invalid batch is rejected here, before the store is changed.
    private Dictionary<long, LogStoreGroupState> ComputeGroupsAfter(WalBatch batch)
    {
        Dictionary<long, LogStoreGroupState> changedGroups = [];
        for (ReadOnlySpan<byte> remainingBytes = batch.EncodedWithTerminator[..batch.EncodedBytes]; !remainingBytes.IsEmpty;)
        {
            WalRecordHeader header = ReadNextRecord(ref remainingBytes, out ReadOnlySpan<byte> payload);
            if (header.Type == WalRecordType.Repair || (header.Flags & WalRecordFlags.Compressed) != 0)
            {
                throw new ArgumentException(
                    "The batch contains a repair or was compressed by another log. A custom log store supports neither.", nameof(batch));
            }
            if (!changedGroups.TryGetValue(header.GroupId, out LogStoreGroupState? group))
                changedGroups[header.GroupId] = group = CopyForUpdate(header.GroupId);
            if (header.Type == WalRecordType.State)
                group.StateBlob = payload.ToArray();
            else
                group.AddEntry(header.Index, header.Tag);
        }
        return changedGroups;
    }

    private void WriteEntries(WalBatch batch)
    {
        Dictionary<long, long> lastIndexes = [];
        for (ReadOnlySpan<byte> remainingBytes = batch.EncodedWithTerminator[..batch.EncodedBytes]; !remainingBytes.IsEmpty;)
        {
            WalRecordHeader header = ReadNextRecord(ref remainingBytes, out ReadOnlySpan<byte> payload);
            if (header.Type != WalRecordType.Entry)
                continue;
            if (header.Index <= (lastIndexes.TryGetValue(header.GroupId, out long lastWrittenIndex) ? lastWrittenIndex : LastIndex(header.GroupId)))
                _store.Truncate(header.GroupId, header.Index);
            _store.Append(header.GroupId, header.Index, header.Tag, header.Kind, payload);
            lastIndexes[header.GroupId] = header.Index;
        }
    }

    private void Commit(Dictionary<long, LogStoreGroupState> changedGroups, Action applyEntryChanges)
    {
        _store.ApplyAndFlush(() =>
        {
            foreach (long groupId in changedGroups.Keys.Where(groupId => GetGroupOrEmpty(groupId).MayHaveOrphanEntries))
                _store.Truncate(groupId, 1);
            applyEntryChanges();
            foreach ((long groupId, LogStoreGroupState group) in changedGroups)
                _store.WriteHardState(groupId, LogStoreCodec.EncodeState(groupId, group));
            if (!changedGroups.Keys.All(_groups.ContainsKey))
            {
                _store.WriteHardState(
                    LogStoreCodec.ManifestGroupId, LogStoreCodec.EncodeManifest(LogIdentity, [.. _groups.Keys.Union(changedGroups.Keys).Order()]));
            }
        });
        foreach ((long groupId, LogStoreGroupState group) in changedGroups)
            Uninterruptible.Run((Groups: _groups, groupId, group), static change => change.Groups[change.groupId] = change.group);
    }
}
