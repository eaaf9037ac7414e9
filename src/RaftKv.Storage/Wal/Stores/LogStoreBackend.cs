using System.Collections.Concurrent;
using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Wal;

/// <summary>A log in an application's <see cref="ILogStore"/>.</summary>
/// <remarks>
/// Each batch is one flush. A group's hard state includes its first and last index, so lost entries are detected. Queries that are served from memory
/// never wait for the store, and show only flushed data.
/// </remarks>
internal sealed class LogStoreBackend : ILogBackend
{
    private const long CopyBatchBytes = 1 << 20;

    private readonly Lock _gate = new();
    private readonly GuardedLogStore _store;
    private readonly ConcurrentDictionary<long, LogStoreGroupState> _groups;
    private bool _disposed;

    private LogStoreBackend(GuardedLogStore store, long identity, Dictionary<long, LogStoreGroupState> groups, WalRecoveryReport recovery) =>
        (_store, Identity, _groups, Recovery) = (store, identity, new(groups), recovery);

    public WalRecoveryReport Recovery { get; }

    public long Identity { get; }

    public IReadOnlyList<long> Groups => [.. _groups.Keys.Order()];

    // Always true, because a store reports a full disk only by throwing.
    public bool HasRoom => true;

    public bool IsLowOnSpace => false;

    public bool CanErase => _store.CanErase;

    private FlushCountFile? FlushCountFile { get; init; }

    public static LogStoreBackend? OpenExisting(ILogStore logStore, IStorageDirectory? markDirectory)
    {
        GuardedLogStore store = new(logStore);
        LogStoreScanner scanner = new(store);
        if (scanner.ReadManifest() is not var (identity, groups))
            return null;
        FlushCountFile? flushCountFile = markDirectory is null ? null : new FlushCountFile(markDirectory, identity);
        if (flushCountFile is not null)
            scanner.CheckFlushCount(flushCountFile, groups);
        return new LogStoreBackend(store, identity, groups.ToDictionary(group => group, scanner.ReadGroup), scanner.Report)
        {
            FlushCountFile = flushCountFile,
        };
    }

    /// <summary>Creates a log that is empty, or that is a copy of another log.</summary>
    public static void Create(ILogStore logStore, long identity, ILogBackend? source)
    {
        GuardedLogStore store = new(logStore);
        store.ApplyAndFlush(() =>
        {
            foreach (long group in source?.Groups ?? [])
                Copy(source!, group, store);
            store.WriteHardState(LogStoreCodec.ManifestGroupId, LogStoreCodec.WriteManifest(identity, source?.Groups ?? []));
        });
    }

    public void Append(WalBatch batch)
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_disposed, this);
            if (!batch.IsEmpty)
                Commit(ComputeGroupsAfter(batch), () => WriteEntries(batch));
        }
    }

    public long FirstIndex(long group) => GetGroupOrEmpty(group).FirstIndex;

    public long LastIndex(long group) => GetGroupOrEmpty(group).LastIndex;

    public long Tag(long group, long index) => RequireRange(group, index, index).TagAt(index);

    public IReadOnlyList<(long FirstIndex, long Tag)> TagRuns(long group) => [.. GetGroupOrEmpty(group).TagRuns];

    public ReadOnlyMemory<byte> State(long group) => GetGroupOrEmpty(group).State;

    public int Read(long group, long first, long last, long maxBytes, List<WalEntry> into)
    {
        (int initialCount, long bytes) = (into.Count, 0);
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_disposed, this);
            RequireRange(group, first, last);
            return _store.Read(group, first, last, AddEntry) is { } lostIndex
                ? throw new StorageCorruptException(_store.Name, lostIndex, LogStoreScanner.DescribeLoss(group, lostIndex, lostIndex))
                : into.Count - initialCount;
        }

        bool AddEntry(WalEntry entry)
        {
            bytes += entry.Payload.Length;
            if (bytes <= maxBytes || entry.Index == first)
                into.Add(entry);
            return bytes <= maxBytes;
        }
    }

    public void Release(long group, long throughIndex)
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_disposed, this);
            if (throughIndex < GetGroupOrEmpty(group).FirstIndex)
                return;
            LogStoreGroupState released = CopyForUpdate(group);
            released.Release(throughIndex);
            Commit(new() { [group] = released }, () => _store.Release(group, throughIndex));
        }
    }

    public void RetryReserveSpace() => ObjectDisposedException.ThrowIf(_disposed, this);

    public IReadOnlyList<string> CopyDamagedSegments() => [];

    public IReadOnlyList<string> DeleteDamagedSegments() => [];

    // A store erases all removed entries at once, so there is nothing to prepare.
    public void BeginErasure() => ObjectDisposedException.ThrowIf(_disposed, this);

    public bool TryFinishErasure()
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_disposed, this);
            _store.EraseRemoved();
            return true;
        }
    }

    public void Dispose()
    {
        lock (_gate)
        {
            _disposed = true;
            FlushCountFile?.Dispose();
        }
    }

    private static void Copy(ILogBackend source, long groupId, GuardedLogStore store)
    {
        LogStoreGroupState group = new(source.FirstIndex(groupId), source.State(groupId));
        List<WalEntry> entries = [];
        for (long last = source.LastIndex(groupId); group.LastIndex < last; entries.Clear())
        {
            source.Read(groupId, group.LastIndex + 1, last, CopyBatchBytes, entries);
            foreach (WalEntry entry in entries)
            {
                store.Append(groupId, entry.Index, entry.Tag, entry.Kind, entry.Payload.Span);
                group.Add(entry.Index, entry.Tag);
            }
        }
        store.WriteHardState(groupId, LogStoreCodec.WriteState(groupId, group));
    }

    private static RecordHeader ReadNextRecord(ref ReadOnlySpan<byte> rest, out ReadOnlySpan<byte> payload)
    {
        RecordHeader header = RecordHeader.Read(rest);
        payload = rest.Slice(RecordHeader.Bytes, header.PayloadLength);
        rest = rest[header.RecordSize..];
        return header;
    }

    private LogStoreGroupState GetGroupOrEmpty(long group) => _groups.GetValueOrDefault(group, LogStoreGroupState.Empty);

    private LogStoreGroupState CopyForUpdate(long group) =>
        group is not (LogStoreCodec.ManifestGroupId or LogStoreCodec.FlushCountGroupId)
            ? GetGroupOrEmpty(group).Copy()
            : throw new ArgumentException($"Group {group} is reserved for the log itself.", nameof(group));

    private LogStoreGroupState RequireRange(long group, long first, long last)
    {
        LogStoreGroupState found = GetGroupOrEmpty(group);
        if (first >= found.FirstIndex && last <= found.LastIndex && first <= last)
            return found;
        throw new ArgumentOutOfRangeException(
            nameof(first), $"Group {group} has entries {found.FirstIndex} to {found.LastIndex}, but entries {first} to {last} were requested.");
    }

    // Computes the groups' state after a batch. An invalid batch is rejected here, before the store is changed.
    private Dictionary<long, LogStoreGroupState> ComputeGroupsAfter(WalBatch batch)
    {
        Dictionary<long, LogStoreGroupState> changed = [];
        for (ReadOnlySpan<byte> rest = batch.EncodedWithTerminator[..batch.EncodedBytes]; !rest.IsEmpty;)
        {
            RecordHeader header = ReadNextRecord(ref rest, out ReadOnlySpan<byte> payload);
            if (header.Type == RecordType.Repair || (header.Flags & RecordFlags.Compressed) != 0)
            {
                throw new ArgumentException(
                    "A custom log store does not support repairs, or batches that another log has compressed.", nameof(batch));
            }
            if (!changed.TryGetValue(header.Group, out LogStoreGroupState? group))
                changed[header.Group] = group = CopyForUpdate(header.Group);
            if (header.Type == RecordType.State)
                group.State = payload.ToArray();
            else
                group.Add(header.Index, header.Tag);
        }
        return changed;
    }

    private void WriteEntries(WalBatch batch)
    {
        Dictionary<long, long> lastIndexes = [];
        for (ReadOnlySpan<byte> rest = batch.EncodedWithTerminator[..batch.EncodedBytes]; !rest.IsEmpty;)
        {
            RecordHeader header = ReadNextRecord(ref rest, out ReadOnlySpan<byte> payload);
            if (header.Type != RecordType.Entry)
                continue;
            if (header.Index <= (lastIndexes.TryGetValue(header.Group, out long end) ? end : LastIndex(header.Group)))
                _store.Truncate(header.Group, header.Index);
            _store.Append(header.Group, header.Index, header.Tag, header.Kind, payload);
            lastIndexes[header.Group] = header.Index;
        }
    }

    private void Commit(Dictionary<long, LogStoreGroupState> changed, Action changeEntries)
    {
        _store.ApplyAndFlush(() =>
        {
            foreach (long groupId in changed.Keys.Where(groupId => GetGroupOrEmpty(groupId).MayHaveOrphanEntries))
                _store.Truncate(groupId, 1);
            changeEntries();
            foreach ((long groupId, LogStoreGroupState group) in changed)
                _store.WriteHardState(groupId, LogStoreCodec.WriteState(groupId, group));
            if (!changed.Keys.All(_groups.ContainsKey))
            {
                _store.WriteHardState(
                    LogStoreCodec.ManifestGroupId, LogStoreCodec.WriteManifest(Identity, [.. _groups.Keys.Union(changed.Keys).Order()]));
            }
        });
        foreach ((long groupId, LogStoreGroupState group) in changed)
            _groups[groupId] = group;
    }
}
