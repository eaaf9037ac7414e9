namespace RaftKv.Storage.Wal;

/// <summary>
/// Prepares the next segment in the background while the current segment still has room, because making a file durable takes as long as many writes.
/// Used by one writer at a time.
/// </summary>
/// <remarks>A prepared but unused file is not part of the log. The next open treats it as a spare.</remarks>
internal sealed class SegmentPreallocator(SegmentFileManager fileManager, long logIdentity) : IDisposable
{
    private Thread? _prepareThread;
    private WalSegment? _preparedSegment;
    private StorageFailedException? _failure;
    private volatile bool _isDiskFull;
    private volatile bool _isRetryRequested;

    /// <summary>Whether the last attempt to prepare a segment found disk space. Thread-safe.</summary>
    public bool HasDiskSpace => !_isDiskFull;

    /// <summary>Lets <see cref="BeginPrepare"/> try once more after it found no room.</summary>
    public void RequestRetry() => _isRetryRequested = true;

    /// <summary>Starts preparing a segment, unless one is ready or already being prepared.</summary>
    /// <param name="sequence">Its number.</param>
    /// <param name="isInline">Whether to prepare it synchronously.</param>
    public void BeginPrepare(long sequence, bool isInline)
    {
        if (_isDiskFull && !_isRetryRequested)
            return;
        if (_isDiskFull)
            WaitForPreparation();
        if (_preparedSegment is not null || _prepareThread is not null || _failure is not null)
            return;
        _isRetryRequested = false;
        if (isInline)
        {
            Prepare(sequence);
            return;
        }

        _prepareThread = new Thread(() => Prepare(sequence)) { IsBackground = true, Name = "RaftKv log segment" };
        _prepareThread.Start();
    }

    /// <summary>Returns a segment of at least the given size: the prepared segment if it is large enough, or else a new one.</summary>
    /// <exception cref="StorageFullException">The disk is full. The log is unchanged, and the call can be retried.</exception>
    /// <exception cref="StorageFailedException">A flush failed, in this call or in the background.</exception>
    public WalSegment TakeOrCreateSegment(long sequence, long neededBytes)
    {
        WaitForPreparation();
        if (_failure is not null)
            throw new StorageFailedException(_failure.Message, _failure);
        WalSegment? preparedSegment = _preparedSegment;
        _preparedSegment = null;
        if (preparedSegment is not null && preparedSegment.Header.FileBytes >= neededBytes)
            return preparedSegment;
        preparedSegment?.Dispose();
        WalSegment newSegment = fileManager.PrepareDurableSegment(logIdentity, sequence, neededBytes);
        _isDiskFull = false;
        return newSegment;
    }

    /// <summary>Puts back a segment that was taken, if switching to it failed.</summary>
    public void ReturnUnusedSegment(WalSegment segment) => _preparedSegment = segment;

    /// <summary>Closes the prepared segment, if there is one. Its file stays.</summary>
    public void DiscardPreparedSegment()
    {
        WaitForPreparation();
        _preparedSegment?.Dispose();
        _preparedSegment = null;
    }

    public void Dispose() => DiscardPreparedSegment();

    private void WaitForPreparation()
    {
        Uninterruptible.Join(_prepareThread);
        _prepareThread = null;
    }

    private void Prepare(long sequence)
    {
        try
        {
            _preparedSegment = fileManager.PrepareDurableSegment(logIdentity, sequence, 0);
            _isDiskFull = false;
        }
        catch (StorageFailedException error)
        {
            _failure = error;
        }
        catch (StorageFullException)
        {
            _isDiskFull = true;
        }
        catch (StorageException)
        {
            // Take tries again when the segment is needed, and reports the error if it persists.
        }
        catch (Exception unexpected)
        {
            _failure = new StorageFailedException($"The next segment could not be prepared: {unexpected.Message}", unexpected);
        }
    }
}
