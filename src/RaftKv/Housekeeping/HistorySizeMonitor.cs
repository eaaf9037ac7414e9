using Microsoft.Extensions.Logging;
using RaftKv.Calls;
using RaftKv.Node;

namespace RaftKv.Housekeeping;

/// <summary>Monitors the size of the history. Chooses the revision to compact for a size limit, and warns if a large history has no limit.</summary>
internal sealed class HistorySizeMonitor
{
    private const long Mebibyte = 1024 * 1024;

    // Smaller stores get no warning, so their history need not be measured.
    private const long StoreBytesForWarningMin = HistoryLimitPolicy.LargeStoreBytes;

    // The most history that one pass measures. After a start, a long history takes several passes.
    private const long BytesPerPassMax = 256 * Mebibyte;

    private readonly IRaftNode _node;
    private readonly StoreReader _reader;
    private readonly ILogger _logger;
    private readonly long _stepBytes;
    private readonly HistorySizeMeter _meter;
    private long _bytesMax;
    private int _isMeasuring;
    private volatile string? _warning;

    public HistorySizeMonitor(IRaftNode node, StoreReader reader, HistoryLimitPolicy policy, ILogger logger)
    {
        (_node, _reader, Policy, _logger, _bytesMax) = (node, reader, policy, logger, policy.ConfiguredLimitBytes);
        _stepBytes = Math.Min(4 * Mebibyte, (_bytesMax == 0 ? policy.DefaultLimitBytes : _bytesMax) / 16);
        _meter = new HistorySizeMeter(_stepBytes);
    }

    public HistoryLimitPolicy Policy { get; }

    /// <inheritdoc cref="KeyValueStoreStatus.HistoryWarning"/>
    public string? Warning => _warning;

    /// <summary>The history size limit, or 0 for none.</summary>
    public long BytesMax => Volatile.Read(ref _bytesMax);

    /// <summary>
    /// The revision to compact to, or 0 while the history is within its limit. It frees an extra eighth, so that compactions are infrequent.
    /// </summary>
    public long CompactionTargetRevision =>
        BytesMax is > 0 and var limit && _meter.MeasuredBytes > limit ? _meter.FindCompactionRevision(limit - (limit / 8)) : 0;

    private bool IsUnlimited => BytesMax == 0 && !Policy.HasAgeOrRevisionLimit;

    /// <summary>Measures new history on a read thread, if the store is large enough for a limit or a warning to apply.</summary>
    public void MeasureIfStoreIsLarge(long usedBytes)
    {
        bool needsMeasuring = (BytesMax > 0 || IsUnlimited)
            && usedBytes >= Math.Min((BytesMax > 0 ? BytesMax : Policy.DefaultLimitBytes) / 2, StoreBytesForWarningMin);
        if (!needsMeasuring)
            _warning = null;
        else if (Interlocked.Exchange(ref _isMeasuring, 1) == 0)
            _node.ContinueRead(() => Measure(usedBytes));
    }

    private void Measure(long usedBytes)
    {
        try
        {
            Volatile.Write(ref _bytesMax, Policy.ReadLimitBytes());
            long stepsLeft = BytesPerPassMax / _stepBytes;
            while (stepsLeft > 0 && _reader.Read(_meter.MeasureNextStep))
                stepsLeft--;
            if (IsUnlimited)
                UpdateWarning(_meter.MeasuredBytes, usedBytes);
        }
        catch (RaftKvException)
        {
            // The member is stopping, or its store is being rebuilt. Requests report that, and the next pass resumes the measurement.
        }
        finally
        {
            Volatile.Write(ref _isMeasuring, 0);
        }
    }

    // The warning is raised when history is three quarters of the store and cleared below one half, so that it does not flap.
    private void UpdateWarning(long historyBytes, long usedBytes)
    {
        bool hadWarning = _warning is not null;
        _warning = usedBytes < StoreBytesForWarningMin || historyBytes < usedBytes / 4 * (hadWarning ? 2 : 3)
            ? null
            : $"Old revisions take {Math.Min(historyBytes, usedBytes) / Mebibyte} of the store's {usedBytes / Mebibyte} MiB, and no retention is "
                + "configured. Set HistoryBytesMax (for raftkv serve: --auto-compaction-retention), or compact.";
        if (!hadWarning && _warning is { } warning)
            StoreLogMessages.HistoryLarge(_logger, _node.Status.NodeId, warning);
    }
}
