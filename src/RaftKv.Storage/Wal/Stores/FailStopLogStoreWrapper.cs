namespace RaftKv.Storage.Wal;

/// <summary>Wraps all calls to an <see cref="ILogStore"/>. It validates the results, and makes no more calls after one has thrown.</summary>
/// <remarks>Used by one thread at a time.</remarks>
internal sealed class FailStopLogStoreWrapper(ILogStore store)
{
    private const int RetainedBufferBytesMax = 4 << 20;

    private byte[] _recordBuffer = [];
    private StorageFailedException? _failure;
    private FlushCountFile? _flushCountFile;
    private long _flushCount;

    /// <summary>The store's name in error messages.</summary>
    public string StoreTypeName { get; } = store.GetType().Name;

    public bool CanErase => store is IErasableLogStore;

    /// <summary>Counts flushes from now on, both in the store and in a mark outside it.</summary>
    /// <returns>How many of the flushes in the mark the store has lost.</returns>
    public long StartCountingFlushes(FlushCountFile flushCountFile)
    {
        long storedFlushCount = LogStoreCodec.DecodeFlushCount(ReadHardState(LogStoreCodec.FlushCountGroupId));
        (_flushCountFile, _flushCount) = (flushCountFile, Math.Max(storedFlushCount, flushCountFile.FlushCount));
        return _flushCount - storedFlushCount;
    }

    /// <summary>Runs an action that changes the store, and then flushes.</summary>
    /// <exception cref="StorageFailedException">The store threw, now or before.</exception>
    public void ApplyAndFlush(Action change)
    {
        change();
        if (_flushCountFile is not null)
            WriteHardState(LogStoreCodec.FlushCountGroupId, LogStoreCodec.EncodeFlushCount(++_flushCount));
        CallStore(nameof(store.Flush), store.Flush);
        UpdateFlushCountFile();
        if (_recordBuffer.Length > RetainedBufferBytesMax)
            _recordBuffer = [];
    }

    public void Append(long groupId, long index, long tag, byte kind, ReadOnlySpan<byte> payload)
    {
        ThrowIfFailed();
        int recordLength = LogStoreCodec.GetEncodedEntrySize(payload.Length);
        if (_recordBuffer.Length < recordLength)
            _recordBuffer = new byte[recordLength];
        LogStoreCodec.EncodeEntry(_recordBuffer.AsSpan(0, recordLength), groupId, index, tag, kind, payload);
        try
        {
            store.Append(groupId, index, _recordBuffer.AsSpan(0, recordLength));
        }
        catch (Exception e)
        {
            throw MarkFailed(nameof(store.Append), e);
        }
    }

    public void Truncate(long groupId, long firstIndex) => CallStore(nameof(store.Truncate), () => store.Truncate(groupId, firstIndex));

    public void Release(long groupId, long lastIndex) => CallStore(nameof(store.Release), () => store.Release(groupId, lastIndex));

    public void EraseRemoved()
    {
        if (store is IErasableLogStore erasable)
            CallStore(nameof(erasable.EraseRemoved), erasable.EraseRemoved);
    }

    public void WriteHardState(long groupId, byte[] record) => CallStore(nameof(store.WriteHardState), () => store.WriteHardState(groupId, record));

    /// <summary>Returns a group's hard state: null if there is none, or empty if the store reports it as damaged.</summary>
    public byte[]? ReadHardState(long groupId)
    {
        ThrowIfFailed();
        try
        {
            return store.ReadHardState(groupId);
        }
        catch (InvalidDataException)
        {
            return [];
        }
        catch (Exception e)
        {
            throw MarkFailed(nameof(store.ReadHardState), e);
        }
    }

    /// <summary>Passes intact entries to a callback, in order, until the callback returns false.</summary>
    /// <returns>The index of the first missing or damaged entry, or null if there was none.</returns>
    public long? ReadIntactEntries(long groupId, long firstIndex, long lastIndex, Func<WalEntry, bool> onEntry)
    {
        ThrowIfFailed();
        long nextIndex = firstIndex;
        try
        {
            foreach (byte[] record in store.Read(groupId, firstIndex, lastIndex))
            {
                if (LogStoreCodec.DecodeEntry(record, groupId, nextIndex) is not { } entry)
                    break;
                if (!onEntry(entry) || nextIndex == lastIndex)
                    return null;
                nextIndex++;
            }
            return nextIndex;
        }
        catch (InvalidDataException)
        {
            return nextIndex;
        }
        catch (Exception e)
        {
            throw MarkFailed(nameof(store.Read), e);
        }
    }

    private void UpdateFlushCountFile()
    {
        try
        {
            _flushCountFile?.RecordCompletedFlush(_flushCount);
        }
        catch (StorageException e)
        {
            // The store has the changes and the caller will not learn that, so the log cannot continue.
            throw _failure = new StorageFailedException($"{_flushCountFile!.Path} could not be written: {e.Message}", e);
        }
    }

    private void CallStore(string method, Action call)
    {
        ThrowIfFailed();
        try
        {
            call();
        }
        catch (Exception e)
        {
            throw MarkFailed(method, e);
        }
    }

    private void ThrowIfFailed()
    {
        if (_failure is not null)
            throw new StorageFailedException(_failure.Message, _failure.InnerException);
    }

    // Treats every exception as fatal, even a full disk. The state of the unflushed changes is unknown, and a second flush might succeed without
    // them.
    private StorageFailedException MarkFailed(string method, Exception cause) => _failure = new StorageFailedException(
        $"{StoreTypeName}.{method} threw {cause.GetType().Name}: {cause.Message.TrimEnd('.')}. This log store is no longer used; "
        + "fix the cause and reopen it.", cause);
}
