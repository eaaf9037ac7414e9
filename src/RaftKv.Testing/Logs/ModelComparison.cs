using System.Collections.Immutable;
using RaftKv.Raft;
using RaftKv.Storage.Wal;

namespace RaftKv.Testing.Logs;

/// <summary>Makes the same changes to a store and to a model of it, and compares the two.</summary>
internal sealed class ModelComparison(LogStoreHarness harness) : IDisposable
{
    private ILogStore? _store;
    private ImmutableSortedDictionary<long, Group> _flushed = ImmutableSortedDictionary<long, Group>.Empty;
    private ImmutableSortedDictionary<long, Group> _changed = ImmutableSortedDictionary<long, Group>.Empty;

    public SplittableRandom Random { get; } = new(27);

    public ILogStore Store => _store ??= harness.Open();

    public long First(long group) => GetGroup(group).First;

    public long Last(long group) => GetGroup(group).Last;

    public void Append(long group, int count, int bytes = 100)
    {
        for (int i = 0; i < count; i++)
            AppendAt(group, Last(group) + 1, bytes);
    }

    public void AppendAt(long group, long index, int bytes = 100)
    {
        Group before = GetGroup(group);
        byte[] entry = WithReusedBuffer(bytes, buffer => Store.Append(group, index, buffer));
        Set(group, before with { First = before.Entries.IsEmpty ? index : before.First, Entries = before.Entries.Add(entry) });
    }

    public void Truncate(long group, long first)
    {
        Store.Truncate(group, first);
        Set(group, GetGroup(group) with { Entries = GetGroup(group).Entries.GetRange(0, (int)(first - First(group))) });
    }

    public void Release(long group, long last)
    {
        Store.Release(group, last);
        int released = (int)(Math.Min(last, Last(group)) + 1 - First(group));
        Set(group, GetGroup(group) with { First = last + 1, Entries = GetGroup(group).Entries.RemoveRange(0, released) });
    }

    public void WriteHardState(long group, int bytes = 80) =>
        Set(group, GetGroup(group) with { State = WithReusedBuffer(bytes, buffer => Store.WriteHardState(group, buffer)) });

    public void Flush()
    {
        harness.Flush(Store, stopAt: null);
        _flushed = _changed;
    }

    /// <summary>Flushes, and cuts the power at the given step of the flush or after it. Returns false if the flush completed.</summary>
    public bool CrashInFlush(int step)
    {
        bool wasStopped = harness.Flush(Store, step);
        CutPower();
        if (!wasStopped || FindDifference(_changed) is null)
            _flushed = _changed;
        RequireFlushedState(
            wasStopped ? "A power cut within Flush left some of its changes but not all" : "Flush returned before its changes were durable");
        return wasStopped;
    }

    /// <summary>Cuts the power, and compares the recovered store with the flushed model.</summary>
    public void Crash()
    {
        CutPower();
        RequireFlushedState(_changed == _flushed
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

    /// <summary>Compares a range of entries. The reader stops after <c>taken</c> entries.</summary>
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

    private Group GetGroup(long group) => _changed.GetValueOrDefault(group, Group.Empty);

    private void Set(long number, Group group) => _changed = _changed.SetItem(number, group);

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

    private void RequireFlushedState(string fault)
    {
        if (FindDifference(_flushed) is { } difference)
            throw new LogStoreFaultException($"{fault}: {difference}.", null);
        _changed = _flushed;
    }

    private string? FindDifference(ImmutableSortedDictionary<long, Group> expected)
    {
        foreach (long number in _changed.Keys)
        {
            Group group = expected.GetValueOrDefault(number, Group.Empty);
            byte[]? state = Store.ReadHardState(number);
            if (state is null != group.State is null || !state.AsSpan().SequenceEqual(group.State))
                return $"the hard state of group {number} is {(state is null ? "missing" : "different")}";
            state.AsSpan().Clear();
            if (!group.Entries.IsEmpty && FindDifference(number, group, group.First, group.Last, int.MaxValue) is { } difference)
                return difference;
        }
        return null;
    }

    private string? FindDifference(long number, Group group, long first, long last, int readLimit)
    {
        int expectedCount = (int)Math.Min(last - first + 1, readLimit);
        // Read all entries before comparing, to expose reused buffers. Ask for one more, to expose extra entries.
        byte[][] read = [.. Store.Read(number, first, last).Take(Math.Min(expectedCount + 1, readLimit))];
        for (int i = 0; i < expectedCount; i++)
        {
            if (i == read.Length || !read[i].AsSpan().SequenceEqual(group.Entries[(int)(first - group.First) + i]))
                return $"entry {first + i} of group {number} is {(i == read.Length ? "missing" : "different")}";
            read[i].AsSpan().Clear();
        }
        return read.Length > expectedCount ? $"reading the entries {first} to {last} of group {number} returns more entries than requested" : null;
    }

    private sealed record Group(long First, ImmutableList<byte[]> Entries, byte[]? State)
    {
        public static Group Empty { get; } = new(1, [], null);

        public long Last => First + Entries.Count - 1;
    }
}
