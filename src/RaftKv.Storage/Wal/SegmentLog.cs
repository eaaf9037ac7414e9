using System.Runtime.InteropServices;
using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Wal;

/// <summary>The built-in log, in segment files of its own format.</summary>
internal sealed class SegmentLog : ILogBackend
{
    private readonly LogState _state;
    private readonly LogWriter _writer;
    private readonly GroupCommitQueue _queue;
    private readonly WalOptions _options;
    private readonly SegmentFileManager _files;
    private volatile bool _disposed;

    private SegmentLog(RecoveredLog recovered, WalOptions options)
    {
        Recovery = recovered.Report;
        Identity = recovered.Identity;
        _options = options;
        _files = recovered.Files;
        _state = new LogState(recovered);
        _writer = new LogWriter(_state, recovered, options);
        _queue = new GroupCommitQueue(_writer.WriteBytesMax, _writer.Commit);
    }

    public WalRecoveryReport Recovery { get; }

    public long Identity { get; }

    public IReadOnlyList<long> Groups
    {
        get
        {
            lock (_state.Gate)
                return [.. _state.Groups.Keys];
        }
    }

    public bool HasRoom => _writer.Preallocator.HasRoom;

    public bool IsLowOnSpace => _files.IsLowOnSpace;

    public bool CanErase => true;

    /// <inheritdoc cref="LogState.LayoutVersion"/>
    public long LayoutVersion => _state.LayoutVersion;

    /// <summary>The number of the segment that is being written.</summary>
    public long CurrentSegment
    {
        get
        {
            lock (_state.Gate)
                return _state.Segments[^1].Header.Sequence;
        }
    }

    public static SegmentLog Open(IStorageDirectory directory, WalOptions options)
    {
        options.Validate();
        RecoveredLog recovered = LogOpener.Open(directory, options);
        try
        {
            return new SegmentLog(recovered, options);
        }
        catch
        {
            recovered.Segments.ForEach(segment => segment.Dispose());
            throw;
        }
    }

    public void Append(WalBatch batch)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        if (batch.IsEmpty)
            return;
        batch.Compress(_options.Codec, _options.CompressionThresholdBytes);
        Submit(batch);
    }

    public long FirstIndex(long group)
    {
        lock (_state.Gate)
            return _state.Groups.TryGetValue(group, out WalGroupIndex? log) ? log.First : 1;
    }

    public long LastIndex(long group)
    {
        lock (_state.Gate)
            return _state.Groups.TryGetValue(group, out WalGroupIndex? log) ? log.Last : 0;
    }

    public long Tag(long group, long index)
    {
        lock (_state.Gate)
            return RequireRange(group, index, index).TagAt(index);
    }

    public IReadOnlyList<(long FirstIndex, long Tag)> TagRuns(long group)
    {
        lock (_state.Gate)
            return _state.Groups.TryGetValue(group, out WalGroupIndex? log) ? log.CopyTagRuns() : [];
    }

    public ReadOnlyMemory<byte> State(long group)
    {
        lock (_state.Gate)
            return _state.Groups.TryGetValue(group, out WalGroupIndex? log) ? log.State : ReadOnlyMemory<byte>.Empty;
    }

    public int Read(long group, long first, long last, long maxBytes, List<WalEntry> into)
    {
        List<EntryLocation> locations = [];
        lock (_state.Gate)
        {
            WalGroupIndex log = RequireRange(group, first, last);
            long bytes = 0;
            for (long index = first; index <= last; index++)
            {
                EntryLocation location = log.Locate(index);
                bytes += location.Length;
                if (bytes > maxBytes && index > first)
                    break;
                locations.Add(location);
                location.Segment.PinCount++;
            }
        }

        try
        {
            EntryReader reader = new(group, _options.Codec, maxBytes, into);
            return reader.Read(first, CollectionsMarshal.AsSpan(locations));
        }
        finally
        {
            lock (_state.Gate)
                locations.ForEach(location => location.Segment.PinCount--);
        }
    }

    public void Release(long group, long throughIndex)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        lock (_state.Gate)
            _state.Release(group, throughIndex);
    }

    /// <inheritdoc cref="LogState.GetUsageByGroup"/>
    public List<GroupLogUsage> GetUsageByGroup()
    {
        lock (_state.Gate)
            return _state.GetUsageByGroup(erasedBefore: _files.FirstReusableSegment);
    }

    /// <summary>Copies all entries of some groups to the end of the log, and frees the segments that no group needs any more.</summary>
    /// <exception cref="StorageException">An entry is damaged, or the write failed as an append can. The groups still have their entries.</exception>
    public void Relocate(IEnumerable<long> groups)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        _writer.Relocate(groups);
        // A separate write frees the originals. Damage to the log's last write looks like a crash, and would silently lose the only copies.
        Submit(CreateDurabilityMarkBatch());
    }

    public void RetryReserveSpace()
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        _writer.Preallocator.RequestRetry();
        Submit(CreateDurabilityMarkBatch());
    }

    public IReadOnlyList<string> CopyDamagedSegments() =>
        [.. Recovery.Damage.Select(damage => damage.File).Distinct().Select(_files.CopyDamagedFile).OfType<string>()];

    public IReadOnlyList<string> DeleteDamagedSegments() => _files.DeleteDamaged();

    public void BeginErasure()
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        _writer.RequestNewFile();
        Submit(CreateDurabilityMarkBatch());
    }

    public bool TryFinishErasure()
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        // A release becomes durable with the next write, which also drops the segments that it has freed.
        Submit(CreateDurabilityMarkBatch());
        long first = _files.FirstReusableSegment;
        lock (_state.Gate)
        {
            if (_state.FirstRetainedSegment < first)
                return false;
        }
        _files.DeleteSegmentsOutside(first, long.MaxValue);
        return true;
    }

    // Writes a mark and closes the log. The mark distinguishes later damage to the last records from a torn write.
    public void Dispose()
    {
        if (_disposed)
            return;
        _disposed = true;
        try
        {
            Submit(CreateDurabilityMarkBatch());
        }
        catch (StorageException)
        {
            // Everything acknowledged is durable without the mark.
        }

        _writer.Dispose();
        lock (_state.Gate)
            _state.Segments.ForEach(segment => segment.Dispose());
    }

    // Creates a batch with one empty mark record.
    private static WalBatch CreateDurabilityMarkBatch()
    {
        WalBatch mark = new();
        mark.Add(RecordType.Mark, 0, 0, 0, 0, []);
        return mark;
    }

    private static StorageException CloneException(StorageException error) => error switch
    {
        StorageFullException => new StorageFullException(error.Message, error),
        StorageIoException => new StorageIoException(error.Message, error),
        _ => new StorageFailedException(error.Message, error),
    };

    private void Submit(WalBatch batch)
    {
        WalAppendRequest request = WalAppendRequest.ForCurrentThread(batch);
        _queue.Submit(request);
        if (request.ValidationError is { } validationError)
            throw validationError;
        if (request.Error is { } error)
            throw CloneException(error);
    }

    private WalGroupIndex RequireRange(long group, long first, long last)
    {
        if (_state.Groups.TryGetValue(group, out WalGroupIndex? log) && first >= log.First && last <= log.Last && first <= last)
            return log;
        throw new ArgumentOutOfRangeException(
            nameof(first), $"Group {group} has entries {log?.First ?? 1} to {log?.Last ?? 0}, but entries {first} to {last} were requested.");
    }
}
