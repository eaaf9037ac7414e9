using System.Runtime.InteropServices;
using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Wal;

/// <summary>The built-in log, in segment files of its own format.</summary>
internal sealed class SegmentFileLogBackend : ILogBackend
{
    private readonly DurableWalState _state;
    private readonly WalGroupCommitWriter _writer;
    private readonly GroupCommitQueue _queue;
    private readonly WalOptions _options;
    private readonly SegmentFileManager _fileManager;

    // Concurrent copies of a damaged segment would write the same temporary file.
    private readonly Lock _copyLock = new();
    private volatile bool _disposed;
    private bool _hasSubmitted;

    private SegmentFileLogBackend(RecoveredLog recovered, WalOptions options)
    {
        RecoveryReport = recovered.Report;
        LogIdentity = recovered.LogIdentity;
        _options = options;
        _fileManager = recovered.FileManager;
        _state = new DurableWalState(recovered);
        _writer = new WalGroupCommitWriter(_state, recovered, options);
        _queue = new GroupCommitQueue(_writer.GetNextWriteBytesMax, _writer.Commit);
    }

    public WalRecoveryReport RecoveryReport { get; }

    public long LogIdentity { get; }

    public IReadOnlyList<long> GroupIds
    {
        get
        {
            using (Uninterruptible.Enter(_state.Gate))
                return [.. _state.Groups.Keys];
        }
    }

    public bool HasDiskSpace => _writer.Preallocator.HasDiskSpace;

    public bool IsNearlyOutOfRoom => _fileManager.IsNearlyOutOfRoom;

    public bool CanErase => true;

    /// <inheritdoc cref="DurableWalState.LayoutVersion"/>
    public long LayoutVersion => _state.LayoutVersion;

    /// <summary>The number of the segment that is being written.</summary>
    public long CurrentSegmentSequence
    {
        get
        {
            using (Uninterruptible.Enter(_state.Gate))
                return _state.Segments[^1].Header.Sequence;
        }
    }

    /// <summary>The name of the file that is being written.</summary>
    public string CurrentSegmentName => WalSegmentHeader.FileName(CurrentSegmentSequence);

    public static SegmentFileLogBackend Open(IStorageDirectory directory, WalOptions options, Action<LogRecoveryReader>? verifyRecords = null)
    {
        options.Validate();
        RecoveredLog recovered = LogOpener.Open(directory, options, verifyRecords);
        try
        {
            return new SegmentFileLogBackend(recovered, options);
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
        SubmitAndWait(batch);
    }

    public long FirstIndex(long groupId)
    {
        using (Uninterruptible.Enter(_state.Gate))
            return _state.Groups.TryGetValue(groupId, out WalGroupIndex? group) ? group.FirstIndex : 1;
    }

    public long LastIndex(long groupId)
    {
        using (Uninterruptible.Enter(_state.Gate))
            return _state.Groups.TryGetValue(groupId, out WalGroupIndex? group) ? group.LastIndex : 0;
    }

    public long TagAt(long groupId, long index)
    {
        using (Uninterruptible.Enter(_state.Gate))
            return RequireGroupWithRange(groupId, index, index).TagAt(index);
    }

    public IReadOnlyList<(long FirstIndex, long Tag)> TagRuns(long groupId)
    {
        using (Uninterruptible.Enter(_state.Gate))
            return _state.Groups.TryGetValue(groupId, out WalGroupIndex? group) ? group.CopyTagRuns() : [];
    }

    public ReadOnlyMemory<byte> GetState(long groupId)
    {
        using (Uninterruptible.Enter(_state.Gate))
            return _state.Groups.TryGetValue(groupId, out WalGroupIndex? group) ? group.StateBlob.AsSpan().ToArray() : ReadOnlyMemory<byte>.Empty;
    }

    public int Read(long groupId, long firstIndex, long lastIndex, long maxBytes, List<WalEntry> destination)
    {
        List<EntryLocation> locations = [];
        using (Uninterruptible.Enter(_state.Gate))
        {
            WalGroupIndex group = RequireGroupWithRange(groupId, firstIndex, lastIndex);
            long bytes = 0;
            for (long index = firstIndex; index <= lastIndex; index++)
            {
                EntryLocation location = group.Locate(index);
                bytes += location.PayloadLength;
                if (bytes > maxBytes && index > firstIndex)
                    break;
                locations.Add(location);
                location.Segment.PinCount++;
            }
        }

        try
        {
            WalEntryReader reader = new(groupId, _options.Codec, maxBytes, destination);
            return reader.Read(firstIndex, CollectionsMarshal.AsSpan(locations));
        }
        finally
        {
            using (Uninterruptible.Enter(_state.Gate))
                locations.ForEach(location => location.Segment.PinCount--);
        }
    }

    public void Release(long groupId, long throughIndex)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        using (Uninterruptible.Enter(_state.Gate))
            _state.Release(groupId, throughIndex);
    }

    /// <inheritdoc cref="DurableWalState.GetUsageByGroup"/>
    public List<GroupLogDiskUsage> GetUsageByGroup()
    {
        using (Uninterruptible.Enter(_state.Gate))
            return _state.GetUsageByGroup(erasedBeforeSegment: _fileManager.FirstReusableSegment);
    }

    /// <summary>Copies all entries of some groups to the end of the log, and frees the segments that no group needs any more.</summary>
    /// <exception cref="StorageException">An entry is damaged, or the write failed as an append can. The groups still have their entries.</exception>
    public void RelocateEntries(IEnumerable<long> groupIds)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        _writer.RelocateEntries(groupIds);
        // A separate write frees the originals. Damage to the log's last write looks like a crash, and would silently lose the only copies.
        SubmitAndWait(CreateDurabilityMarkBatch());
    }

    /// <summary>Writes the pending releases now if that frees a segment. Otherwise an idle log would keep the segment until its next write.</summary>
    /// <returns>False if there was nothing to free, or the disk rejected the write. The releases then wait for the next write.</returns>
    public bool TryFreeReleasedSegments()
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        using (Uninterruptible.Enter(_state.Gate))
        {
            if (!_state.CanFreeSegment)
                return false;
        }
        try
        {
            SubmitAndWait(CreateDurabilityMarkBatch());
            return true;
        }
        catch (StorageException failure) when (failure is not StorageFailedException)
        {
            return false;
        }
    }

    public void RetryReserveSpace()
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        _writer.Preallocator.RequestRetry();
        SubmitAndWait(CreateDurabilityMarkBatch());
    }

    /// <summary>Prepares the next segment on the calling thread, unless it is ready. Returns false if the disk is full.</summary>
    public bool TryPrepareNextSegment() => _writer.TryPrepareNextSegment();

    /// <summary>
    /// Durably erases what a rejected append has written, so that it cannot reappear after a crash. If that fails, the call returns false, and the
    /// log rejects all later writes.
    /// </summary>
    public bool TryEraseFailedWrite() => _writer.TryEraseFailedWrite();

    /// <inheritdoc cref="SegmentFileManager.PreferredSegmentBytes"/>
    public void PreferSegmentBytes(long bytes) => _fileManager.PreferredSegmentBytes = bytes;

    /// <summary>
    /// Reduces a log whose entries are all released to two intact segments of the smallest size: the current one and the next. They reuse existing
    /// files, so a full disk is no obstacle. No other call may run meanwhile.
    /// </summary>
    /// <exception cref="StorageException">A write failed as an append can. The log is valid, but may still be large.</exception>
    public void Shrink()
    {
        PreferSegmentBytes(_options.SegmentBytes);
        _writer.Preallocator.DiscardPreparedSegment();
        if (_state.Segments.Count > 1)
            FreeReleasedSegments();
        if (!_writer.IsTailSmall || RecoveryReport.Damage.Count > 0)
        {
            _writer.RequestNextSegment();
            SubmitAndWait(CreateDurabilityMarkBatch());
            FreeReleasedSegments();
        }
        TryPrepareNextSegment();
        _fileManager.StopReusingSegments(_state.FirstRetainedSegment - 1);
        _fileManager.DeleteSegmentsOutside(_state.FirstRetainedSegment, CurrentSegmentSequence + 1);
    }

    public IReadOnlyList<string> CopyDamagedSegments()
    {
        using (Uninterruptible.Enter(_copyLock))
            return [.. RecoveryReport.Damage.Select(damage => damage.File).Distinct().Select(_fileManager.CopyDamagedFile).OfType<string>()];
    }

    public IReadOnlyList<string> DeleteDamagedSegments() => _fileManager.DeleteDamagedCopies();

    public void BeginErasure()
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        _writer.RequestUnrecycledSegment();
        SubmitAndWait(CreateDurabilityMarkBatch());
    }

    public bool TryFinishErasure()
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        // A release becomes durable with the next write, which also drops the segments that it has freed.
        SubmitAndWait(CreateDurabilityMarkBatch());
        long firstReusableSegment = _fileManager.FirstReusableSegment;
        using (Uninterruptible.Enter(_state.Gate))
        {
            if (_state.FirstRetainedSegment < firstReusableSegment)
                return false;
        }
        _fileManager.DeleteSegmentsOutside(firstReusableSegment, long.MaxValue);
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
            if (_hasSubmitted || _options.MarksCloseWithoutWrites)
                SubmitAndWait(CreateDurabilityMarkBatch());
        }
        catch (StorageException)
        {
            // Everything acknowledged is durable without the mark.
        }

        _writer.Dispose();
        using (Uninterruptible.Enter(_state.Gate))
            _state.Segments.ForEach(segment => segment.Dispose());
    }

    // Creates a batch with one empty mark record.
    private static WalBatch CreateDurabilityMarkBatch()
    {
        WalBatch markBatch = new();
        markBatch.AddRecord(WalRecordType.Mark, 0, 0, 0, 0, []);
        return markBatch;
    }

    private static StorageException CloneException(StorageException error) => error switch
    {
        StorageFullException => new StorageFullException(error.Message, error),
        StorageIoException => new StorageIoException(error.Message, error),
        _ => new StorageFailedException(error.Message, error),
    };

    private void FreeReleasedSegments()
    {
        using (Uninterruptible.Enter(_state.Gate))
            _state.RepeatReleases();
        SubmitAndWait(CreateDurabilityMarkBatch());
    }

    private void SubmitAndWait(WalBatch batch)
    {
        WalAppendRequest request = WalAppendRequest.ForCurrentThread(batch);
        _hasSubmitted = true;
        _queue.SubmitAndWait(request);
        if (request.ValidationError is { } validationError)
            throw validationError;
        if (request.StorageError is { } error)
            throw CloneException(error);
    }

    private WalGroupIndex RequireGroupWithRange(long groupId, long first, long lastIndex)
    {
        if (_state.Groups.TryGetValue(groupId, out WalGroupIndex? group) && first >= group.FirstIndex && lastIndex <= group.LastIndex
            && first <= lastIndex)
            return group;
        throw new ArgumentOutOfRangeException(
            nameof(first),
            $"Group {groupId} has entries {group?.FirstIndex ?? 1} to {group?.LastIndex ?? 0}, "
                + $"but entries {first} to {lastIndex} were requested.");
    }
}
