using RaftKv.Testing.Disk;

namespace RaftKv.Testing.Scenarios;

/// <summary>The faults that are scheduled for one disk.</summary>
internal sealed class DiskFaultPlan
{
    private const string StorePathPrefix = "store/";
    private const string LogPathPrefix = "wal/";

    private readonly SortedDictionary<string, List<long>> _logWriteOffsets = new(StringComparer.Ordinal);

    /// <summary>The number of the operation at which the power fails, or 0 for none.</summary>
    public long CrashAtOperation { get; set; }

    /// <summary>The number of operations on the state machine's files until the power fails, or 0 for never.</summary>
    public long StoreOperationsUntilCrash { get; set; }

    /// <summary>
    /// The number of flushes of the state machine's files until the power fails, or 0 for never. The last flush does not take effect.
    /// </summary>
    public long StoreFlushesUntilCrash { get; set; }

    /// <summary>Whether the next flush fails.</summary>
    public bool FailsNextFlush { get; set; }

    /// <summary>Whether the next write fails.</summary>
    public bool FailsNextWrite { get; set; }

    /// <summary>If set, decides whether the next write to the state machine's files is silently lost or misdirected.</summary>
    public Func<bool>? ShouldDamageNextStoreWrite { get; set; }

    /// <summary>If set, decides whether the next write to the log is silently lost or misdirected.</summary>
    public Func<bool>? ShouldDamageNextLogWrite { get; set; }

    /// <summary>Whether the damaged write to the state machine's files is misdirected instead of lost.</summary>
    public bool MisdirectsStoreWrite { get; set; }

    /// <summary>Whether the damaged write to the log is misdirected instead of lost.</summary>
    public bool MisdirectsLogWrite { get; set; }

    /// <summary>Whether the disk has ever failed an operation, visibly or silently. A power failure does not count.</summary>
    public bool HasEverFailedOperation { get; private set; }

    public DiskFault NextFault(DiskOperation operation)
    {
        DiskFault fault = ChooseFault(operation);
        HasEverFailedOperation |= fault is not (DiskFault.None or DiskFault.Crash);
        return fault;
    }

    public void CancelScheduledFaults()
    {
        (CrashAtOperation, StoreOperationsUntilCrash, StoreFlushesUntilCrash, FailsNextFlush, FailsNextWrite) = (0, 0, 0, false, false);
        (ShouldDamageNextStoreWrite, ShouldDamageNextLogWrite) = (null, null);
    }

    /// <summary>Returns the offsets of the writes to a log file, since its header was last written.</summary>
    public IReadOnlyList<long> WriteOffsetsOf(string logFile) =>
        _logWriteOffsets.TryGetValue(logFile, out List<long>? writeOffsets) ? writeOffsets : [];

    private DiskFault ChooseFault(DiskOperation operation)
    {
        bool isWrite = operation.Kind == DiskOperationKind.Write;
        bool isLogFile = operation.Path.StartsWith(LogPathPrefix, StringComparison.Ordinal);
        if (isWrite && isLogFile)
            RecordLogWrite(operation);
        if (operation.Number != 0 && operation.Number == CrashAtOperation)
            return DiskFault.Crash;
        bool isStoreFile = operation.Path.StartsWith(StorePathPrefix, StringComparison.Ordinal);
        if (isStoreFile && StoreOperationsUntilCrash > 0 && --StoreOperationsUntilCrash == 0)
            return DiskFault.Crash;
        bool isFlush = operation.Kind == DiskOperationKind.Flush;
        if (isStoreFile && isFlush && StoreFlushesUntilCrash > 0 && --StoreFlushesUntilCrash == 0)
            return DiskFault.Crash;
        if (FailsNextFlush && isFlush)
        {
            FailsNextFlush = false;
            return DiskFault.Fail;
        }
        if (!isWrite)
            return DiskFault.None;
        if (FailsNextWrite)
        {
            FailsNextWrite = false;
            return DiskFault.Fail;
        }
        if (isLogFile)
            return ChooseLogFault(operation);
        if (ShouldDamageNextStoreWrite is not { } mayDamage || !isStoreFile)
            return DiskFault.None;
        ShouldDamageNextStoreWrite = null;
        return !mayDamage() ? DiskFault.None : MisdirectsStoreWrite ? DiskFault.Stray : DiskFault.Lose;
    }

    // A segment's header is never damaged, because without it the loss would be undetectable.
    private DiskFault ChooseLogFault(DiskOperation operation)
    {
        if (ShouldDamageNextLogWrite is not { } mayDamage || operation.Offset == 0)
            return DiskFault.None;
        ShouldDamageNextLogWrite = null;
        return !mayDamage() ? DiskFault.None : MisdirectsLogWrite ? DiskFault.StrayNoticeably : DiskFault.LoseNoticeably;
    }

    private void RecordLogWrite(DiskOperation operation)
    {
        if (!_logWriteOffsets.TryGetValue(operation.Path, out List<long>? writeOffsets))
            _logWriteOffsets.Add(operation.Path, writeOffsets = []);
        if (operation.Offset == 0)
            writeOffsets.Clear();
        writeOffsets.Add(operation.Offset);
    }
}
