using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Wal;

/// <summary>
/// Combines the batches of all waiting callers into one write and one flush, and then publishes them to readers. The caller that leads the
/// <see cref="GroupCommitQueue"/> and a relocation take turns.
/// </summary>
internal sealed class WalGroupCommitWriter : IDisposable
{
    private const int SeparateWriteBytesMin = 16 << 10;

    private readonly Lock _writeLock = new();
    private readonly DurableWalState _state;
    private readonly SegmentFileManager _fileManager;
    private readonly SegmentPreallocator _preallocator;
    private readonly LogTailWriter _tail;
    private readonly WalOptions _options;
    private readonly PendingGroupStates _pendingGroups;
    private readonly List<WalBatch> _batches = [];
    private readonly List<int> _batchEndOffsets = [];
    private byte[] _buffer = [];
    private StorageFailedException? _failure;
    private volatile bool _isUnrecycledSegmentRequested;
    private volatile bool _isNextSegmentRequested;

    public WalGroupCommitWriter(DurableWalState state, RecoveredLog recovered, WalOptions options)
    {
        _state = state;
        _fileManager = recovered.FileManager;
        _tail = new LogTailWriter(recovered);
        _options = options;
        _preallocator = new SegmentPreallocator(_fileManager, recovered.LogIdentity);
        _pendingGroups = new PendingGroupStates(state.Groups);
        _tail.ZeroTornWrite();
    }

    /// <summary>The segment after the current one.</summary>
    public SegmentPreallocator Preallocator => _preallocator;

    /// <summary>Whether the current segment has the smallest size, and at least half of it is free.</summary>
    public bool IsTailSmall => _tail.Segment.Header.FileBytes <= _options.SegmentBytes && _tail.NextRecordOffset <= _options.SegmentBytes / 2;

    /// <summary>Bytes of waiting batches to take into the next write.</summary>
    public long GetNextWriteBytesMax() => Math.Min(_options.WriteBytesMax, Math.Max(_tail.FreeBytesInSegment, 1));

    /// <summary>Gives every request an outcome: durable, rejected or failed.</summary>
    public void Commit(List<WalAppendRequest> requests)
    {
        using Lock.Scope writeScope = Uninterruptible.Enter(_writeLock);
        try
        {
            ThrowIfFailed();
            ValidateAndWrite(requests);
        }
        catch (StorageException error)
        {
            if (error is StorageFailedException failure)
                _failure ??= failure;
            foreach (WalAppendRequest request in requests)
                request.StorageError = request.ValidationError is null ? error : null;
        }
        catch
        {
            _failure ??= new StorageFailedException("The log has stopped, because an internal invariant was violated.");
            foreach (WalAppendRequest request in requests)
                request.StorageError = _failure;
            throw;
        }
    }

    /// <inheritdoc cref="SegmentFileLogBackend.RelocateEntries"/>
    public void RelocateEntries(IEnumerable<long> groupIds)
    {
        using Lock.Scope writeScope = Uninterruptible.Enter(_writeLock);
        ThrowIfFailed();
        try
        {
            WriteRelocatedEntries(groupIds);
        }
        catch (Exception error) when (error is StorageFailedException or not StorageException)
        {
            _failure = new StorageFailedException(error.Message, error);
            throw;
        }
    }

    /// <summary>Makes the next write begin a segment in a newly created file. The request is dropped if that write fails. Thread-safe.</summary>
    public void RequestUnrecycledSegment() => _isUnrecycledSegmentRequested = true;

    /// <summary>Makes the next write begin a segment, unless the current one is unused. The request is dropped if that write fails.</summary>
    public void RequestNextSegment() => _isNextSegmentRequested = true;

    /// <inheritdoc cref="SegmentFileLogBackend.TryPrepareNextSegment"/>
    public bool TryPrepareNextSegment()
    {
        using Lock.Scope writeScope = Uninterruptible.Enter(_writeLock);
        ThrowIfFailed();
        // Recovery expects at most one segment without start records. The current one is then empty, and serves as the reserve.
        if (!_tail.HasSegmentStartRecords)
            return true;
        _preallocator.RequestRetry();
        _preallocator.BeginPrepare(_tail.Segment.Header.Sequence + 1, isInline: true);
        return _preallocator.HasDiskSpace;
    }

    /// <inheritdoc cref="SegmentFileLogBackend.TryEraseFailedWrite"/>
    public bool TryEraseFailedWrite()
    {
        using Lock.Scope writeScope = Uninterruptible.Enter(_writeLock);
        try
        {
            ThrowIfFailed();
            _tail.ZeroTornWrite();
            return true;
        }
        catch (StorageException error)
        {
            _failure ??= new StorageFailedException(error.Message, error);
            return false;
        }
    }

    public void Dispose() => _preallocator.Dispose();

    private void ThrowIfFailed()
    {
        if (_failure is not null)
            throw new StorageFailedException("The log rejects all writes after an earlier failure; reopen it.", _failure);
    }

    // The originals need no pins, because only a write frees segments.
    private void WriteRelocatedEntries(IEnumerable<long> groupIds)
    {
        List<WalGroupIndex> groupsToRelocate;
        _pendingGroups.Clear();
        using (Uninterruptible.Enter(_state.Gate))
        {
            groupsToRelocate = [.. groupIds.Select(group => _state.Groups[group].CopyLocations()).Where(static group => !group.IsEmpty)];
            groupsToRelocate.ForEach(source => _pendingGroups.AddGroup(source.GroupId));
        }
        int size = checked((int)groupsToRelocate.Sum(static source => source.StoredBytes));
        _tail.ZeroTornWrite();
        EnsureSegmentSpace(size);
        if (!_tail.HasSegmentStartRecords)
            WriteSingleBatch(BuildSegmentStartBatch());
        WalEntryRelocator relocator = new(_tail, _pendingGroups, size);
        List<WalGroupIndex> copies = groupsToRelocate.ConvertAll(relocator.CopyEntriesToTail);
        relocator.FlushCopies();
        Invariant.Check(_tail.IsFlushed);
        using (Uninterruptible.Enter(_state.Gate))
            copies.ForEach(_state.Publish);
    }

    private void ValidateAndWrite(List<WalAppendRequest> requests)
    {
        _batches.Clear();
        _pendingGroups.Clear();
        UnwrittenReleaseRecords releases;
        using (Uninterruptible.Enter(_state.Gate))
        {
            releases = _state.TakePendingReleases();
            foreach (WalAppendRequest request in requests)
                AcceptOrReject(request);
            if (_batches.Count == 0)
                _state.RestorePendingReleases(releases);
        }

        if (_batches.Count == 0)
            return;
        try
        {
            WriteAcceptedBatches(releases);
        }
        catch
        {
            using (Uninterruptible.Enter(_state.Gate))
                _state.RestorePendingReleases(releases);
            throw;
        }
    }

    private void AcceptOrReject(WalAppendRequest request)
    {
        string? validationError = _pendingGroups.AddOrGetRejectionReason(request.Batch);
        if (validationError is null)
        {
            _batches.Add(request.Batch);
            return;
        }

        request.ValidationError = new ArgumentException(validationError);
        _pendingGroups.Clear();
        foreach (WalBatch acceptedBatch in _batches)
            _pendingGroups.AddOrGetRejectionReason(acceptedBatch);
    }

    private void WriteAcceptedBatches(UnwrittenReleaseRecords releases)
    {
        _tail.ZeroTornWrite();
        long size = releases.Batch.EncodedBytes;
        foreach (WalBatch batch in _batches)
            size += batch.EncodedBytes;
        if (_isUnrecycledSegmentRequested)
            MoveToUnrecycledSegment(size);
        EnsureSegmentSpace(size);
        if (!releases.Batch.IsEmpty)
            _batches.Insert(0, releases.Batch);
        if (!_tail.HasSegmentStartRecords)
            _batches.Insert(0, BuildSegmentStartBatch());
        long position = _tail.NextRecordOffset;
        if (size >= (long)SeparateWriteBytesMin * _batches.Count)
            WriteBatchesSeparately(position);
        else
            WriteBatchesCombined(position);
        // Segments are freed only after the record that releases them is durable.
        Invariant.Check(_tail.IsFlushed && _tail.NextRecordOffset >= position + size);
        List<string> freedFileNames;
        using (Uninterruptible.Enter(_state.Gate))
            freedFileNames = _state.Publish(releases);
        RecycleFiles(freedFileNames);
        if (_options.PreparesAhead && _tail.NextRecordOffset > _tail.Segment.Header.FileBytes / 2)
            _preallocator.BeginPrepare(_tail.Segment.Header.Sequence + 1, _options.PreparesSegmentsInline);
    }

    private void EnsureSegmentSpace(long size)
    {
        if (!_tail.HasSegmentStartRecords && size + BuildSegmentStartBatch().EncodedBytes > _tail.FreeBytesInSegment)
            WriteSingleBatch(BuildSegmentStartBatch());
        bool isRequested = _isNextSegmentRequested;
        _isNextSegmentRequested = false;
        if (_tail.HasSegmentStartRecords && (isRequested || size > _tail.FreeBytesInSegment))
            MoveToNextSegment(size + BuildSegmentStartBatch().EncodedBytes);
    }

    // Called under the gate. Readers must never see a record that a crash could still lose.
    private void PublishDurableRecords(long position, ReadOnlySpan<byte> records)
    {
        Invariant.Check(_tail.IsFlushed && position + records.Length <= _tail.NextRecordOffset);
        _state.Publish(_tail.Segment, position, records);
    }

    private void WriteBatchesCombined(long position)
    {
        Span<byte> encodedBytes = ConcatenateBatches();
        Span<byte> records = encodedBytes[..^WalRecordHeader.SizeBytes];
        _tail.Commit(encodedBytes, _tail.FinalizeHeaders(records, _batchEndOffsets, _pendingGroups, 0, _tail.LastHeaderChecksum));
        using (Uninterruptible.Enter(_state.Gate))
            PublishDurableRecords(position, records);
    }

    // Writes large batches from their own buffers, because an extra system call for each costs less than a copy.
    private void WriteBatchesSeparately(long position)
    {
        int offsetInWrite = 0;
        uint lastChecksum = _tail.LastHeaderChecksum;
        for (int i = 0; i < _batches.Count; i++)
        {
            Span<byte> encodedBytes = _batches[i].EncodedWithTerminator;
            Span<byte> records = encodedBytes[..^WalRecordHeader.SizeBytes];
            _batchEndOffsets.Clear();
            _batchEndOffsets.Add(records.Length);
            lastChecksum = _tail.FinalizeHeaders(records, _batchEndOffsets, _pendingGroups, offsetInWrite, lastChecksum);
            _tail.WriteWithoutFlush(offsetInWrite, i == _batches.Count - 1 ? encodedBytes : records);
            offsetInWrite = checked(offsetInWrite + records.Length);
        }

        _tail.Commit(offsetInWrite, lastChecksum);
        using (Uninterruptible.Enter(_state.Gate))
        {
            foreach (WalBatch batch in _batches)
            {
                PublishDurableRecords(position, batch.EncodedWithTerminator[..^WalRecordHeader.SizeBytes]);
                position += batch.EncodedBytes;
            }
        }
    }

    private void WriteSingleBatch(WalBatch batch)
    {
        Span<byte> encodedBytes = batch.EncodedWithTerminator;
        _tail.Commit(
            encodedBytes,
            _tail.FinalizeHeaders(encodedBytes[..^WalRecordHeader.SizeBytes], [batch.EncodedBytes], _pendingGroups, 0, _tail.LastHeaderChecksum));
    }

    private void RecycleFiles(List<string> freedFileNames)
    {
        try
        {
            freedFileNames.ForEach(_fileManager.RecycleOrDelete);
        }
        catch (StorageException)
        {
            // The write is durable and must not fail now. The next open finds the file and recycles it.
        }
    }

    private void MoveToNextSegment(long size)
    {
        long neededBytes = WalSegmentHeader.HeaderAreaBytes + size + (2 * WalRecordHeader.SizeBytes);
        WalSegment next = _preallocator.TakeOrCreateSegment(_tail.Segment.Header.Sequence + 1, neededBytes);
        try
        {
            _tail.SealAndSwitchTo(next, _pendingGroups);
        }
        catch
        {
            _preallocator.ReturnUnusedSegment(next);
            throw;
        }

        using (Uninterruptible.Enter(_state.Gate))
            _state.SwitchToSegment(next);
    }

    // A spare file keeps the records of its earlier use behind the new ones, and the prepared segment may be such a file.
    private void MoveToUnrecycledSegment(long size)
    {
        _isUnrecycledSegmentRequested = false;
        if (!_tail.HasSegmentStartRecords)
            WriteSingleBatch(BuildSegmentStartBatch());
        long currentSequence = _tail.Segment.Header.Sequence;
        long firstRetainedSegment;
        using (Uninterruptible.Enter(_state.Gate))
            firstRetainedSegment = _state.FirstRetainedSegment;
        _preallocator.DiscardPreparedSegment();
        _fileManager.StopReusingSegments(currentSequence);
        _fileManager.DeleteSegmentsOutside(firstRetainedSegment, currentSequence);
        MoveToNextSegment(size + BuildSegmentStartBatch().EncodedBytes);
    }

    private WalBatch BuildSegmentStartBatch()
    {
        WalBatch startBatch = new();
        using (Uninterruptible.Enter(_state.Gate))
        {
            startBatch.AddRecord(WalRecordType.SegmentStart, 0, _state.RecordedOldestSegment, _tail.PreviousSegmentSealChecksum, 0, []);
            // Skip groups that exist only through an unwritten release. They can appear after the space for this block was computed.
            foreach (WalGroupIndex group in _state.Groups.Values.Where(group => !group.HasOnlyUnwrittenRelease))
                startBatch.AddGroupStartRecord(group);
        }

        return startBatch;
    }

    /// <summary>Concatenates all batches, followed by a zero header. A single batch is not copied.</summary>
    private Span<byte> ConcatenateBatches()
    {
        _batchEndOffsets.Clear();
        if (_batches.Count == 1)
        {
            _batchEndOffsets.Add(_batches[0].EncodedBytes);
            return _batches[0].EncodedWithTerminator;
        }

        int size = WalRecordHeader.SizeBytes;
        foreach (WalBatch batch in _batches)
            size = checked(size + batch.EncodedBytes);
        if (_buffer.Length < size)
            _buffer = GC.AllocateUninitializedArray<byte>(Math.Max(size, Math.Min(_options.WriteBytesMax, 2 * _buffer.Length)));
        int offset = 0;
        foreach (WalBatch batch in _batches)
        {
            batch.EncodedWithTerminator.CopyTo(_buffer.AsSpan(offset));
            offset += batch.EncodedBytes;
            _batchEndOffsets.Add(offset);
        }

        return _buffer.AsSpan(0, size);
    }
}
