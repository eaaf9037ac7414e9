using System.ComponentModel;
using RaftKv.EtcdFiles.Bolt;

namespace RaftKv.EtcdFiles.Sorting;

/// <summary>
/// An external merge sort for key versions. It receives them from a <see cref="KeyWriter"/> in any order, and returns them in revision order without
/// duplicates. Sorted runs stay in memory while all sorters together use at most a quarter of the machine's memory. Further runs go to a temporary
/// file.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class VersionSorter : IEntryTarget, IDisposable
{
    private const int PartBytes = 16 << 20;

    // The total read-ahead for all runs in the file.
    private const int AheadBytes = 48 << 20;
    private const int AheadBytesMax = 512 << 10;
    private const int HeadsAheadBytesMax = 16 << 10;

    private readonly SortingMemory _memory;
    private readonly SpillFile _file;
    private readonly int _partBytes;
    private readonly List<PartMemory> _inMemory = [];
    private readonly List<(long Heads, long Records, long End, int Count)> _inFile = [];
    private PartMemory _filling;
    private PartMemory? _free;
    private Task _sorting = Task.CompletedTask;

    /// <summary>Creates an empty sorter.</summary>
    /// <param name="folder">The folder for a temporary file.</param>
    /// <param name="partBytes">The size of a run, which is sorted while the next one fills. Default 16 MiB.</param>
    public VersionSorter(string folder, int partBytes = PartBytes)
        : this(folder, partBytes, SortingMemory.OfProcess)
    {
    }

    /// <summary>Creates a sorter that writes all full runs to the file, and so needs the memory of at most four runs.</summary>
    /// <inheritdoc cref="VersionSorter(string, int)"/>
    public static VersionSorter OnDisk(string folder, int partBytes) => new(folder, partBytes, new SortingMemory(0));

    internal VersionSorter(string folder, int partBytes, SortingMemory memory)
    {
        (_file, _partBytes, _memory) = (new SpillFile(folder), partBytes, memory);
        _filling = new PartMemory(partBytes);
    }

    /// <inheritdoc/>
    void IEntryTarget.Add(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        if (!EtcdDatabase.TryReadPlace(key, out long revision, out long order, out bool isDeletion))
            throw new ArgumentException("The database key does not encode a valid revision.", nameof(key));
        if (_filling.TryAdd(revision, checked((int)order), isDeletion, value))
            return;
        EndPart();
        _filling.TryAdd(revision, (int)order, isDeletion, value);
    }

    /// <summary>Finishes adding versions, and frees the spare buffer.</summary>
    public void Complete()
    {
        _sorting.GetAwaiter().GetResult();
        _free?.Dispose();
        _free = null;
        _filling.Sort();
    }

    /// <summary>Writes all versions to a database's <c>key</c> bucket. You can call it more than once.</summary>
    /// <param name="writer">The database.</param>
    public void WriteTo(BoltWriter writer)
    {
        ArgumentNullException.ThrowIfNull(writer);
        Span<byte> key = stackalloc byte[EtcdDatabase.PlaceBytesMax];
        PriorityQueue<SortedPart, VersionHead> parts = Begin(writer.IsMeasuring);
        (long Revision, int Order)? last = null;
        while (parts.TryPeek(out SortedPart? part, out VersionHead head))
        {
            if ((head.Revision, head.Order) != last)
            {
                int length = EtcdDatabase.WritePlace(key, head.Revision, head.Order, head.IsDeletion);
                if (writer.IsMeasuring)
                    writer.AddLength(key[..length], head.Length);
                else
                    writer.Add(key[..length], part.ReadRecord());
                last = (head.Revision, head.Order);
            }
            if (part.MoveNext())
                parts.DequeueEnqueue(part, part.Head);
            else
                parts.Dequeue();
        }
    }

    /// <summary>Frees the memory and deletes the temporary file.</summary>
    public void Dispose()
    {
        // Wait without rethrowing. The caller has already seen any failure, or has abandoned the sort.
        Task.WaitAny(_sorting);
        _file.Dispose();
        _filling.Dispose();
        _free?.Dispose();
        foreach (PartMemory part in _inMemory)
        {
            _memory.Return(part.Bytes);
            part.Dispose();
        }
        _inMemory.Clear();
    }

    private PriorityQueue<SortedPart, VersionHead> Begin(bool isMeasuring)
    {
        int ahead = Math.Min((int)Math.Min(AheadBytes, 3L * _partBytes / 2) / Math.Max(1, _inFile.Count), AheadBytesMax);
        IEnumerable<SortedPart> parts =
        [
            new PartInMemory(_filling),
            .. _inMemory.Select(part => new PartInMemory(part)),
            .. _inFile.Select(part => new PartInFile(
                new SpillRangeReader(_file, part.Heads, part.Records, Math.Min(ahead / 4, HeadsAheadBytesMax)),
                isMeasuring ? null : new SpillRangeReader(_file, part.Records, part.End, ahead),
                part.Count)),
        ];
        return new PriorityQueue<SortedPart, VersionHead>(parts.Where(part => part.MoveNext()).Select(part => (part, part.Head)));
    }

    // Sorts the run on a new thread, because a new thread inherits the caller's priority, which a thread pool thread would not.
    private void EndPart()
    {
        _sorting.GetAwaiter().GetResult();
        PartMemory full = _filling;
        (_filling, _free) = (_free ?? new PartMemory(_partBytes), null);
        _sorting = Task.Factory.StartNew(() => Sort(full), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    private void Sort(PartMemory part)
    {
        part.Sort();
        if (_memory.TryTake(part.Bytes))
        {
            _inMemory.Add(part);
            _free = new PartMemory(_partBytes);
            _free.Provide();
            return;
        }
        _free = part;
        (long heads, long records, long end) = _file.Append(part);
        _inFile.Add((heads, records, end, part.Count));
        part.Clear();
    }
}
