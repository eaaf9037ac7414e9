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

    public long FirstIndex(long group) => GetGroup(group).FirstIndex;

    public long LastIndex(long group) => GetGroup(group).LastIndex;

    public void Append(long group, int count, int bytes = 100)
    {
        for (int i = 0; i < count; i++)
            AppendAt(group, LastIndex(group) + 1, bytes);
    }

    public void AppendAt(long group, long index, int bytes = 100)
    {
        GroupModel before = GetGroup(group);
        byte[] entry = WithReusedBuffer(bytes, buffer => Store.Append(group, index, buffer));
        Set(group, before with { FirstIndex = before.Entries.IsEmpty ? index : before.FirstIndex, Entries = before.Entries.Add(entry) });
    }

    public void Truncate(long group, long first)
    {
        Store.Truncate(group, first);
        Set(group, GetGroup(group) with { Entries = GetGroup(group).Entries.GetRange(0, (int)(first - FirstIndex(group))) });
    }

    public void Release(long group, long last)
    {
        Store.Release(group, last);
        int released = (int)(Math.Min(last, LastIndex(group)) + 1 - FirstIndex(group));
        Set(group, GetGroup(group) with { FirstIndex = last + 1, Entries = GetGroup(group).Entries.RemoveRange(0, released) });
    }

    public void WriteHardState(long group, int bytes = 80) =>
        Set(group, GetGroup(group) with { State = WithReusedBuffer(bytes, buffer => Store.WriteHardState(group, buffer)) });

    public void Flush()
    {
        harness.Flush(Store, stopAt: null);
        _flushedModel = _currentModel;
    }

    /// <summary>Flushes, and cuts the power at the given step of the flush or after it. Returns false if the flush completed.</summary>
    public bool CrashInFlush(int step)
    {
        bool wasStopped = harness.Flush(Store, step);
        CutPower();
        if (!wasStopped || FindDifference(_currentModel) is null)
            _flushedModel = _currentModel;
        RequireFlushedState(
            wasStopped ? "A power cut within Flush left some of its changes but not all" : "Flush returned before its changes were durable");
        return wasStopped;
    }

    /// <summary>Cuts the power, and compares the recovered store with the flushed model.</summary>
    public void Crash()
    {
        CutPower();
        RequireFlushedState(_currentModel == _flushedModel
            ? "Flush returned before its changes were durable"
            : "After a power cut the store does not hold exactly what was flushed; changes must become durable atomically, at Flush");
    }

    /// <summary>Closes and reopens the store, and compares it with the flushed model.</summary>
    public void Reopen()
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
    public void CompareRange(long group, long first, long last, int readLimit = int.MaxValue)
    {
        if (FindDifference(group, GetGroup(group), first, last, readLimit) is { } difference)
            throw new LogStoreFaultException($"The store does not return what it was given: {difference}.", null);
    }

    public void Dispose()
    {
        (ILogStore? store, _store) = (_store, null);
        store?.Dispose();
    }

    private GroupModel GetGroup(long group) => _currentModel.GetValueOrDefault(group, GroupModel.Empty);

    private void Set(long groupId, GroupModel group) => _currentModel = _currentModel.SetItem(groupId, group);

    // Clears the buffer after the call, because a node reuses its buffers.
    private byte[] WithReusedBuffer(int bytes, Action<byte[]> use)
    {
        byte[] buffer = new byte[bytes];
        Random.NextBytes(buffer);
        byte[] copy = [.. buffer];
        use(buffer);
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
            if (state is null != group.State is null || !state.AsSpan().SequenceEqual(group.State))
                return $"the hard state of group {groupId} is {(state is null ? "missing" : "different")}";
            state.AsSpan().Clear();
            if (!group.Entries.IsEmpty && FindDifference(groupId, group, group.FirstIndex, group.LastIndex, int.MaxValue) is { } difference)
                return difference;
        }
        return null;
    }

    private string? FindDifference(long groupId, GroupModel group, long first, long last, int readLimit)
    {
        int expectedCount = (int)Math.Min(last - first + 1, readLimit);
        // Read all entries before comparing, to expose reused buffers. Ask for one more, to expose extra entries.
        byte[][] read = [.. Store.Read(groupId, first, last).Take(Math.Min(expectedCount + 1, readLimit))];
        for (int i = 0; i < expectedCount; i++)
        {
            if (i == read.Length || !read[i].AsSpan().SequenceEqual(group.Entries[(int)(first - group.FirstIndex) + i]))
                return $"entry {first + i} of group {groupId} is {(i == read.Length ? "missing" : "different")}";
            read[i].AsSpan().Clear();
        }
        return read.Length > expectedCount ? $"reading the entries {first} to {last} of group {groupId} returns more entries than requested" : null;
    }

    private sealed record GroupModel(long FirstIndex, ImmutableList<byte[]> Entries, byte[]? State)
    {
        public static GroupModel Empty { get; } = new(1, [], null);

        public long LastIndex => FirstIndex + Entries.Count - 1;
    }
}
