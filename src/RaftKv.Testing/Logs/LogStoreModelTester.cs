using System.Collections.Immutable;
using RaftKv.Raft;
using RaftKv.Storage.Wal;

namespace RaftKv.Testing.Logs;

/// <summary>Makes the same changes to a store and to a model of it, and compares the two.</summary>
internal sealed class LogStoreModelTester(LogStoreHarness harness) : IDisposable
{
    private ILogStore? _store;
    private ImmutableSortedDictionary<long, GroupModel> _flushedModel = ImmutableSortedDictionary<long, GroupModel>.Empty;
    private ImmutableSortedDictionary<long, GroupModel> _currentModel = ImmutableSortedDictionary<long, GroupModel>.Empty;

    public SplittableRandom Random { get; } = new(27);

    public ILogStore Store => _store ??= harness.Open();

    public long FirstIndex(long groupId) => GetGroup(groupId).FirstIndex;

    public long LastIndex(long groupId) => GetGroup(groupId).LastIndex;

    public void AppendRandomEntries(long groupId, int count, int sizeBytes = 100)
    {
        for (int i = 0; i < count; i++)
            AppendRandomEntryAt(groupId, LastIndex(groupId) + 1, sizeBytes);
    }

    public void AppendRandomEntryAt(long groupId, long index, int sizeBytes = 100)
    {
        GroupModel groupBefore = GetGroup(groupId);
        byte[] entry = WriteRandomBytesAndKeepCopy(sizeBytes, buffer => Store.Append(groupId, index, buffer));
        SetGroup(groupId, groupBefore with
        {
            FirstIndex = groupBefore.Entries.IsEmpty ? index : groupBefore.FirstIndex,
            Entries = groupBefore.Entries.Add(entry),
        });
    }

    public void Truncate(long groupId, long firstIndex)
    {
        Store.Truncate(groupId, firstIndex);
        SetGroup(groupId, GetGroup(groupId) with { Entries = GetGroup(groupId).Entries.GetRange(0, (int)(firstIndex - FirstIndex(groupId))) });
    }

    public void Release(long groupId, long lastIndex)
    {
        Store.Release(groupId, lastIndex);
        int releasedCount = (int)(Math.Min(lastIndex, LastIndex(groupId)) + 1 - FirstIndex(groupId));
        SetGroup(groupId, GetGroup(groupId) with { FirstIndex = lastIndex + 1, Entries = GetGroup(groupId).Entries.RemoveRange(0, releasedCount) });
    }

    public void WriteHardState(long groupId, int sizeBytes = 80) =>
        SetGroup(
            groupId, GetGroup(groupId) with { HardState = WriteRandomBytesAndKeepCopy(sizeBytes, buffer => Store.WriteHardState(groupId, buffer)) });

    public void Flush()
    {
        harness.Flush(Store, stopAt: null);
        _flushedModel = _currentModel;
    }

    /// <summary>Flushes, and cuts the power at the given step of the flush or after it. Returns false if the flush completed.</summary>
    public bool CrashInFlush(int step)
    {
        bool wasFlushInterrupted = harness.Flush(Store, step);
        CutPower();
        if (!wasFlushInterrupted || FindDifference(_currentModel) is null)
            _flushedModel = _currentModel;
        RequireFlushedState(
            wasFlushInterrupted ? "A power cut within Flush left some of its changes but not all" : "Flush returned before its changes were durable");
        return wasFlushInterrupted;
    }

    /// <summary>Cuts the power, and compares the recovered store with the flushed model.</summary>
    public void CrashAndCompare()
    {
        CutPower();
        RequireFlushedState(_currentModel == _flushedModel
            ? "Flush returned before its changes were durable"
            : "After a power cut the store does not hold exactly what was flushed; changes must become durable atomically, at Flush");
    }

    /// <summary>Closes and reopens the store, and compares it with the flushed model.</summary>
    public void ReopenAndCompare()
    {
        Dispose();
        RequireFlushedState("After it was disposed of and opened again the store does not hold exactly what was flushed");
    }

    public void FlushAndCompare()
    {
        Flush();
        RequireFlushedState("The store does not return what it was given");
    }

    /// <summary>Compares a range of entries. The reader stops after <c>readLimit</c> entries.</summary>
    public void CompareRange(long groupId, long firstIndex, long lastIndex, int readLimit = int.MaxValue)
    {
        if (FindDifference(groupId, GetGroup(groupId), firstIndex, lastIndex, readLimit) is { } difference)
            throw new LogStoreFaultException($"The store returned data that differs from what was written: {difference}.", null);
    }

    public void Dispose()
    {
        (ILogStore? store, _store) = (_store, null);
        store?.Dispose();
    }

    private GroupModel GetGroup(long groupId) => _currentModel.GetValueOrDefault(groupId, GroupModel.Empty);

    private void SetGroup(long groupId, GroupModel group) => _currentModel = _currentModel.SetItem(groupId, group);

    // Clears the buffer after the call, because a node reuses its buffers.
    private byte[] WriteRandomBytesAndKeepCopy(int sizeBytes, Action<byte[]> writeToStore)
    {
        byte[] buffer = new byte[sizeBytes];
        Random.NextBytes(buffer);
        byte[] copy = [.. buffer];
        writeToStore(buffer);
        Array.Clear(buffer);
        return copy;
    }

    private void CutPower()
    {
        harness.Crash();
        try
        {
            Dispose();
        }
        catch (Exception)
        {
            // Ignore the error: the store has lost its disk, so disposing of it may throw.
        }
    }

    private void RequireFlushedState(string failureMessage)
    {
        if (FindDifference(_flushedModel) is { } difference)
            throw new LogStoreFaultException($"{failureMessage}: {difference}.", null);
        _currentModel = _flushedModel;
    }

    private string? FindDifference(ImmutableSortedDictionary<long, GroupModel> expected)
    {
        foreach (long groupId in _currentModel.Keys)
        {
            GroupModel group = expected.GetValueOrDefault(groupId, GroupModel.Empty);
            byte[]? state = Store.ReadHardState(groupId);
            if (state is null != group.HardState is null || !state.AsSpan().SequenceEqual(group.HardState))
                return $"the hard state of group {groupId} is {(state is null ? "missing" : "different")}";
            state.AsSpan().Clear();
            if (!group.Entries.IsEmpty && FindDifference(groupId, group, group.FirstIndex, group.LastIndex, int.MaxValue) is { } difference)
                return difference;
        }
        return null;
    }

    private string? FindDifference(long groupId, GroupModel group, long firstIndex, long lastIndex, int readLimit)
    {
        int expectedCount = (int)Math.Min(lastIndex - firstIndex + 1, readLimit);
        // Read all entries before comparing, to expose reused buffers. Ask for one more, to expose extra entries.
        byte[][] actualEntries = [.. Store.Read(groupId, firstIndex, lastIndex).Take(Math.Min(expectedCount + 1, readLimit))];
        for (int i = 0; i < expectedCount; i++)
        {
            if (i == actualEntries.Length || !actualEntries[i].AsSpan().SequenceEqual(group.Entries[(int)(firstIndex - group.FirstIndex) + i]))
                return $"entry {firstIndex + i} of group {groupId} is {(i == actualEntries.Length ? "missing" : "different")}";
            actualEntries[i].AsSpan().Clear();
        }
        return actualEntries.Length > expectedCount
            ? $"reading the entries {firstIndex} to {lastIndex} of group {groupId} returns more entries than requested"
            : null;
    }

    private sealed record GroupModel(long FirstIndex, ImmutableList<byte[]> Entries, byte[]? HardState)
    {
        public static GroupModel Empty { get; } = new(1, [], null);

        public long LastIndex => FirstIndex + Entries.Count - 1;
    }
}
