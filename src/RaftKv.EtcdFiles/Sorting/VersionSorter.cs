using RaftKv.EtcdFiles.Bolt;

namespace RaftKv.EtcdFiles.Sorting;

/// <summary>
/// An external merge sort for key versions. It receives them from a <see cref="KeyWriter"/> in any order, and returns them in revision order without
/// duplicates. Sorted runs stay in memory while all sorters together use at most a quarter of the machine's memory. Further runs go to a temporary
/// file.
/// </summary>
internal sealed class VersionSorter : IBoltEntrySink, IDisposable
{
    private const int DefaultRunBytes = 16 << 20;

    // The total read-ahead for all runs in the file.
    private const int TotalReadAheadBytes = 48 << 20;
    private const int ReadAheadBytesMax = 512 << 10;
    private const int KeyReadAheadBytesMax = 16 << 10;

    private readonly SortMemoryBudget _memoryBudget;
    private readonly SpillFile _spillFile;
    private readonly int _runCapacityBytes;
    private readonly List<SortRunBuffer> _memoryRuns = [];
    private readonly List<(long Heads, long Records, long End, int Count)> _spilledRuns = [];
    private SortRunBuffer _currentRun;
    private SortRunBuffer? _spareRunBuffer;
    private Task _sortTask = Task.CompletedTask;

    /// <summary>Creates an empty sorter.</summary>
    /// <param name="folder">The folder for a temporary file.</param>
    /// <param name="partBytes">The size of a run, which is sorted while the next one fills. Default 16 MiB.</param>
    public VersionSorter(string folder, int partBytes = DefaultRunBytes)
        : this(folder, partBytes, SortMemoryBudget.Shared)
    {
    }

    /// <summary>Creates a sorter that writes all full runs to the file, and so needs the memory of at most four runs.</summary>
    /// <inheritdoc cref="VersionSorter(string, int)"/>
    public static VersionSorter OnDisk(string folder, int partBytes) => new(folder, partBytes, new SortMemoryBudget(0));

    internal VersionSorter(string folder, int partBytes, SortMemoryBudget memoryBudget)
    {
        (_spillFile, _runCapacityBytes, _memoryBudget) = (new SpillFile(folder), partBytes, memoryBudget);
        _currentRun = new SortRunBuffer(partBytes);
    }

    /// <inheritdoc/>
    void IBoltEntrySink.Add(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        if (!EtcdDatabase.TryReadPlace(key, out long revision, out long subRevision, out bool isDeletion))
            throw new ArgumentException("The database key does not encode a valid revision.", nameof(key));
        if (_currentRun.TryAdd(revision, checked((int)subRevision), isDeletion, value))
            return;
        StartSortingCurrentRun();
        _currentRun.TryAdd(revision, (int)subRevision, isDeletion, value);
    }

    /// <summary>Finishes adding versions, and frees the spare buffer.</summary>
    public void Complete()
    {
        _sortTask.GetAwaiter().GetResult();
        _spareRunBuffer?.Dispose();
        _spareRunBuffer = null;
        _currentRun.Sort();
    }

    /// <summary>Writes all versions to a database's <c>key</c> bucket. You can call it more than once.</summary>
    /// <param name="writer">The database.</param>
    public void WriteTo(BoltWriter writer)
    {
        ArgumentNullException.ThrowIfNull(writer);
        Span<byte> key = stackalloc byte[EtcdDatabase.RevisionKeyBytesMax];
        PriorityQueue<SortRunCursor, VersionSortKey> runCursors = OpenRunCursors(writer.IsSizeMeasuringPass);
        (long Revision, int SubRevision)? lastPosition = null;
        while (runCursors.TryPeek(out SortRunCursor? runCursor, out VersionSortKey sortKey))
        {
            if ((sortKey.Revision, sortKey.SubRevision) != lastPosition)
            {
                int length = EtcdDatabase.WritePlace(key, sortKey.Revision, sortKey.SubRevision, sortKey.IsDeletion);
                if (writer.IsSizeMeasuringPass)
                    writer.AddEntryByValueLength(key[..length], sortKey.RecordLength);
                else
                    writer.Add(key[..length], runCursor.ReadRecord());
                lastPosition = (sortKey.Revision, sortKey.SubRevision);
            }
            if (runCursor.MoveNext())
                runCursors.DequeueEnqueue(runCursor, runCursor.CurrentKey);
            else
                runCursors.Dequeue();
        }
    }

    /// <summary>Frees the memory and deletes the temporary file.</summary>
    public void Dispose()
    {
        // Wait without rethrowing. The caller has already seen any failure, or has abandoned the sort.
        Task.WaitAny(_sortTask);
        _spillFile.Dispose();
        _currentRun.Dispose();
        _spareRunBuffer?.Dispose();
        foreach (SortRunBuffer run in _memoryRuns)
        {
            _memoryBudget.Release(run.CapacityBytes);
            run.Dispose();
        }
        _memoryRuns.Clear();
    }

    private PriorityQueue<SortRunCursor, VersionSortKey> OpenRunCursors(bool isMeasuring)
    {
        int readAheadBytes = Math.Min(
            (int)Math.Min(TotalReadAheadBytes, 3L * _runCapacityBytes / 2) / Math.Max(1, _spilledRuns.Count), ReadAheadBytesMax);
        IEnumerable<SortRunCursor> runCursors =
        [
            new MemorySortRunCursor(_currentRun),
            .. _memoryRuns.Select(run => new MemorySortRunCursor(run)),
            .. _spilledRuns.Select(run => new FileSortRunCursor(
                new SpillRangeReader(_spillFile, run.Heads, run.Records, Math.Min(readAheadBytes / 4, KeyReadAheadBytesMax)),
                isMeasuring ? null : new SpillRangeReader(_spillFile, run.Records, run.End, readAheadBytes),
                run.Count)),
        ];
        return new PriorityQueue<SortRunCursor, VersionSortKey>(runCursors.Where(run => run.MoveNext()).Select(run => (run, run.CurrentKey)));
    }

    // Sorts the run on a new thread, because a new thread inherits the caller's priority, which a thread pool thread would not.
    private void StartSortingCurrentRun()
    {
        _sortTask.GetAwaiter().GetResult();
        SortRunBuffer fullRun = _currentRun;
        (_currentRun, _spareRunBuffer) = (_spareRunBuffer ?? new SortRunBuffer(_runCapacityBytes), null);
        _sortTask = Task.Factory.StartNew(
            () => SortAndKeepOrSpill(fullRun), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    private void SortAndKeepOrSpill(SortRunBuffer run)
    {
        run.Sort();
        if (_memoryBudget.TryReserve(run.CapacityBytes))
        {
            _memoryRuns.Add(run);
            _spareRunBuffer = new SortRunBuffer(_runCapacityBytes);
            _spareRunBuffer.Prefault();
            return;
        }
        _spareRunBuffer = run;
        (long keysOffset, long recordsOffset, long end) = _spillFile.Append(run);
        _spilledRuns.Add((keysOffset, recordsOffset, end, run.VersionCount));
        run.Clear();
    }
}
