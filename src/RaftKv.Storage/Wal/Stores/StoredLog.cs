using System.Collections.Concurrent;
using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Wal;

/// <summary>A log in an application's <see cref="ILogStore"/>.</summary>
/// <remarks>
/// Each batch is one flush. A group's hard state includes its first and last index, so lost entries are detected. Queries that are served from memory
/// never wait for the store, and show only flushed data.
/// </remarks>
internal sealed class StoredLog : ILogBackend
{
    private const long CopyBytes = 1 << 20;

    private readonly Lock _gate = new();
    private readonly GuardedLogStore _store;
    private readonly ConcurrentDictionary<long, StoredGroup> _groups;
    private bool _disposed;

    private StoredLog(GuardedLogStore store, long identity, Dictionary<long, StoredGroup> groups, WalRecoveryReport recovery) =>
        (_store, Identity, _groups, Recovery) = (store, identity, new(groups), recovery);

    public WalRecoveryReport Recovery { get; }

    public long Identity { get; }

    public IReadOnlyList<long> Groups => [.. _groups.Keys.Order()];

    // Always true, because a store reports a full disk only by throwing.
    public bool HasRoom => true;

    public bool IsLowOnSpace => false;

    public bool CanErase => _store.CanErase;

    private FlushMark? Mark { get; init; }

    public static StoredLog? OpenExisting(ILogStore logStore, IStorageDirectory? markDirectory)
    {
        GuardedLogStore store = new(logStore);
        LogStoreScanner scan = new(store);
        if (scan.ReadList() is not var (identity, groups))
            return null;
        FlushMark? mark = markDirectory is null ? null : new FlushMark(markDirectory, identity);
        if (mark is not null)
            scan.CheckFlushCount(mark, groups);
        return new StoredLog(store, identity, groups.ToDictionary(group => group, scan.ReadGroup), scan.Report) { Mark = mark };
    }

    /// <summary>Creates a log that is empty, or that is a copy of another log.</summary>
    public static void Create(ILogStore logStore, long identity, ILogBackend? source)
    {
        GuardedLogStore store = new(logStore);
        store.ApplyAndFlush(() =>
        {
            foreach (long group in source?.Groups ?? [])
                Copy(source!, group, store);
            store.WriteHardState(LogStoreRecords.ListGroup, LogStoreRecords.WriteList(identity, source?.Groups ?? []));
        });
    }

    public void Append(WalBatch batch)
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_disposed, this);
            if (!batch.IsEmpty)
                Commit(Plan(batch), () => WriteEntries(batch));
        }
    }

    public long FirstIndex(long group) => Find(group).First;

    public long LastIndex(long group) => Find(group).Last;

    public long Tag(long group, long index) => RequireRange(group, index, index).TagAt(index);

    public IReadOnlyList<(long FirstIndex, long Tag)> TagRuns(long group) => [.. Find(group).Runs];

    public ReadOnlyMemory<byte> State(long group) => Find(group).State;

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
            if (throughIndex < Find(group).First)
                return;
            StoredGroup released = CopyForUpdate(group);
            released.Release(throughIndex);
            Commit(new() { [group] = released }, () => _store.Release(group, throughIndex));
        }
    }

    public void RetryReserveSpace() => ObjectDisposedException.ThrowIf(_disposed, this);

    public IReadOnlyList<string> CopyDamaged() => [];

    public IReadOnlyList<string> DeleteDamaged() => [];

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
            Mark?.Dispose();
        }
    }

    private static void Copy(ILogBackend source, long number, GuardedLogStore store)
    {
        StoredGroup group = new(source.FirstIndex(number), source.State(number));
        List<WalEntry> entries = [];
        for (long last = source.LastIndex(number); group.Last < last; entries.Clear())
        {
            source.Read(number, group.Last + 1, last, CopyBytes, entries);
            foreach (WalEntry entry in entries)
            {
                store.Append(number, entry.Index, entry.Tag, entry.Kind, entry.Payload.Span);
                group.Add(entry.Index, entry.Tag);
            }
        }
        store.WriteHardState(number, LogStoreRecords.WriteState(number, group));
    }

    private static RecordHeader ReadNextRecord(ref ReadOnlySpan<byte> rest, out ReadOnlySpan<byte> payload)
    {
        RecordHeader header = RecordHeader.Read(rest);
        payload = rest.Slice(RecordHeader.Bytes, header.Length);
        rest = rest[header.Size..];
        return header;
    }

    private StoredGroup Find(long group) => _groups.GetValueOrDefault(group, StoredGroup.Empty);

    private StoredGroup CopyForUpdate(long group) =>
        group is not (LogStoreRecords.ListGroup or LogStoreRecords.CountGroup)
            ? Find(group).Copy()
            : throw new ArgumentException($"Group {group} is reserved for the log itself.", nameof(group));

    private StoredGroup RequireRange(long group, long first, long last)
    {
        StoredGroup found = Find(group);
        if (first >= found.First && last <= found.Last && first <= last)
            return found;
        throw new ArgumentOutOfRangeException(
            nameof(first), $"Group {group} has entries {found.First} to {found.Last}, but entries {first} to {last} were requested.");
    }

    // Computes the groups' state after a batch. An invalid batch is rejected here, before the store is changed.
    private Dictionary<long, StoredGroup> Plan(WalBatch batch)
    {
        Dictionary<long, StoredGroup> changed = [];
        for (ReadOnlySpan<byte> rest = batch.EncodedWithTerminator[..batch.EncodedBytes]; !rest.IsEmpty;)
        {
            RecordHeader header = ReadNextRecord(ref rest, out ReadOnlySpan<byte> payload);
            if (header.Type == RecordType.Repair || (header.Flags & RecordFlags.Compressed) != 0)
            {
                throw new ArgumentException(
                    "A custom log store does not support repairs, or batches that another log has compressed.", nameof(batch));
            }
            if (!changed.TryGetValue(header.Group, out StoredGroup? group))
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

    private void Commit(Dictionary<long, StoredGroup> changed, Action changeEntries)
    {
        _store.ApplyAndFlush(() =>
        {
            foreach (long number in changed.Keys.Where(number => Find(number).MayHaveOrphanEntries))
                _store.Truncate(number, 1);
            changeEntries();
            foreach ((long number, StoredGroup group) in changed)
                _store.WriteHardState(number, LogStoreRecords.WriteState(number, group));
            if (!changed.Keys.All(_groups.ContainsKey))
                _store.WriteHardState(LogStoreRecords.ListGroup, LogStoreRecords.WriteList(Identity, [.. _groups.Keys.Union(changed.Keys).Order()]));
        });
        foreach ((long number, StoredGroup group) in changed)
            _groups[number] = group;
    }
}
