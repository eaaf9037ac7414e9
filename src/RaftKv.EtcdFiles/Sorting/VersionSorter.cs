using System.ComponentModel;
using RaftKv.EtcdFiles.Bolt;

namespace RaftKv.EtcdFiles.Sorting;

/// <summary>
/// Takes versions in any order, by a <see cref="KeyWriter"/>, and gives them back in that of their revisions, each once. They are sorted part by
/// part. Parts stay in memory while all who sort together use no more than a quarter of it; a temporary file has the others.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class VersionSorter : IEntryTarget, IDisposable
{
    private const int PartBytes = 16 << 20;

    // What all parts in the file may read ahead together.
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

    /// <summary>Takes none yet.</summary>
    /// <param name="folder">Where a temporary file may be.</param>
    /// <param name="partBytes">How many bytes are sorted at once, while the next ones come; default 16 MiB.</param>
    public VersionSorter(string folder, int partBytes = PartBytes)
        : this(folder, partBytes, SortingMemory.OfProcess)
    {
    }

    /// <summary>A sorter that keeps no part in memory, and so needs that of four parts at most.</summary>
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
            throw new ArgumentException("The key does not say where a version stands.", nameof(key));
        if (_filling.TryAdd(revision, checked((int)order), isDeletion, value))
            return;
        EndPart();
        _filling.TryAdd(revision, (int)order, isDeletion, value);
    }

    /// <summary>Ends the taking: what was needed for it is let go.</summary>
    public void Complete()
    {
        _sorting.GetAwaiter().GetResult();
        _free?.Dispose();
        _free = null;
        _filling.Sort();
    }

    /// <summary>Adds all versions to a database, in its bucket of keys. It may be done again.</summary>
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

    /// <summary>Removes what it has.</summary>
    public void Dispose()
    {
        // Whoever added versions was told of a failure, or gave up.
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
                new StretchReader(_file, part.Heads, part.Records, Math.Min(ahead / 4, HeadsAheadBytesMax)),
                isMeasuring ? null : new StretchReader(_file, part.Records, part.End, ahead),
                part.Count)),
        ];
        return new PriorityQueue<SortedPart, VersionHead>(parts.Where(part => part.MoveNext()).Select(part => (part, part.Head)));
    }

    // The thread that sorts has the priority of the one that begins it.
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
