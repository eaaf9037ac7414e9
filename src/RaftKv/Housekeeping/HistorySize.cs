using Microsoft.Extensions.Logging;
using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Records;

namespace RaftKv.Housekeeping;

/// <summary>Monitors the size of the history. Chooses the revision to compact for a size limit, and warns if a large history has no limit.</summary>
internal sealed class HistorySize
{
    /// <summary>
    /// This record exists if the first member was restored without history. The member's small ID then does not imply that the cluster predates
    /// Peers.
    /// </summary>
    public const string RestoredRecord = "raftkv/restored";

    private const long Mebibyte = 1024 * 1024;

    // Smaller stores get no warning, so their history need not be measured.
    private const long WarningBytesMin = 64 * Mebibyte;

    // The most history that one pass measures. After a start, a long history takes several passes.
    private const long PassBytesMax = 256 * Mebibyte;

    private const long PeersBytesMax = 256 * Mebibyte;

    // Automatically generated member IDs have twelve digits.
    private const long DrawnNumberMin = 100_000_000_000;

    // This record exists if the cluster has ever had a member from before Peers was configured. It disables the default limit.
    private const string OlderRecord = "raftkv/older-than-peers";

    // This record exists if the store was small when it got a replicated object or an integration. It enables the default limit, because their writes
    // accumulate history that the user did not ask for.
    private const string ObjectsRecord = "raftkv/bound-for-objects";

    private readonly IRaftNode _node;
    private readonly StoreReader _reader;
    private readonly ILogger _logger;
    private readonly bool _usesPeers;
    private readonly bool _isBoundByPeers;
    private readonly bool _hasOtherBound;
    private readonly bool _hasNoOption;
    private readonly long _stepBytes;
    private readonly HistoryMeter _meter;
    private long _bytesMax;
    private bool? _isRestored;
    private int _isMeasuring;
    private volatile string? _warning;

    public HistorySize(IRaftNode node, StoreReader reader, KeyValueStoreOptions options)
    {
        (_node, _reader, _logger) = (node, reader, StoreLog.Of(options));
        _usesPeers = options is { Peers: not null } or { PeerSource: not null };
        _isBoundByPeers = _usesPeers && options.HistoryBytesMax is null;
        _bytesMax = options.HistoryBytesMax ?? (_isBoundByPeers ? PeersBytesMax : 0);
        _hasOtherBound = options.HistoryRevisionsMax > 0 || options.HistoryTimeMax > TimeSpan.Zero;
        _hasNoOption = options.HistoryBytesMax is null && !_hasOtherBound;
        _stepBytes = _bytesMax == 0 ? 4 * Mebibyte : Math.Min(4 * Mebibyte, _bytesMax / 16);
        _meter = new HistoryMeter(_stepBytes);
    }

    /// <inheritdoc cref="KeyValueStoreStatus.HistoryWarning"/>
    public string? Warning => _warning;

    /// <summary>The history size limit, or 0 for none.</summary>
    public long BytesMax => Volatile.Read(ref _bytesMax);

    /// <summary>
    /// The revision to compact to, or 0 while the history is within its limit. It frees an extra eighth, so that compactions are infrequent.
    /// </summary>
    public long DueRevision => BytesMax is > 0 and var most && _meter.Bytes > most ? _meter.Leaving(most - (most / 8)) : 0;

    /// <summary>
    /// The record change that the leader should propose, or null. It marks a cluster that predates Peers, so that the cluster keeps its history after
    /// its initial members have left. A restored cluster that runs without Peers loses its restored mark, and then counts as predating Peers.
    /// </summary>
    public ChangeRecordsCommand? DueRecord => (IsRecorded || !HasOlderMember ? null : IsRestored()) switch
    {
        false when _isBoundByPeers => new([new RecordChange { Name = OlderRecord }]),
        true when !_usesPeers => new([new RecordChange { Name = RestoredRecord, IsDeletion = true }]),
        _ => null,
    };

    /// <summary>Whether this member has written <see cref="DueRecord"/>.</summary>
    public bool IsRecorded { get; set; }

    private bool HasOlderMember => _node.Status.Raft.Configuration.Members().Any(member => member.Value < DrawnNumberMin);

    private bool Warns => BytesMax == 0 && !_hasOtherBound;

    /// <summary>
    /// Returns the record that enables the default limit. Returns null if a retention is configured, or if the store is large and may keep its
    /// history on purpose.
    /// </summary>
    public RecordChange? BoundForObjects(long usedBytes) =>
        _hasNoOption && usedBytes < WarningBytesMin ? new RecordChange { Name = ObjectsRecord } : null;

    /// <summary>Measures new history on a read thread, if the store is large enough for a limit or a warning to apply.</summary>
    public void Update(long usedBytes)
    {
        bool matters = BytesMax > 0 ? usedBytes >= Math.Min(BytesMax / 2, WarningBytesMin) : Warns && usedBytes >= WarningBytesMin;
        if (!matters)
            _warning = null;
        else if (Interlocked.Exchange(ref _isMeasuring, 1) == 0)
            _node.ContinueRead(() => Measure(usedBytes));
    }

    /// <summary>Updates <see cref="BytesMax"/> from the cluster's members and records, and returns it.</summary>
    public long ReadBound()
    {
        if (_isBoundByPeers && ((HasOlderMember && !Has(RestoredRecord)) || Has(OlderRecord)))
            Volatile.Write(ref _bytesMax, 0);
        if (_hasNoOption && BytesMax == 0 && Has(ObjectsRecord))
            Volatile.Write(ref _bytesMax, PeersBytesMax);
        return BytesMax;
    }

    private void Measure(long usedBytes)
    {
        try
        {
            ReadBound();
            long steps = PassBytesMax / _stepBytes;
            while (steps > 0 && _reader.Read(_meter.Measure))
                steps--;
            if (Warns)
                Judge(_meter.Bytes, usedBytes);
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

    // Returns null while the store cannot be read.
    private bool? IsRestored()
    {
        try
        {
            return _isRestored ??= Has(RestoredRecord);
        }
        catch (RaftKvException)
        {
            return null;
        }
    }

    private bool Has(string record) => _reader.Read(view => view.GetBlob(BlobNames.Record(KeyRange.Bytes(record)))) is not null;

    // The warning is raised when history is three quarters of the store and cleared below one half, so that it does not flap.
    private void Judge(long historyBytes, long usedBytes)
    {
        bool wasOn = _warning is not null;
        _warning = historyBytes < usedBytes / 4 * (wasOn ? 2 : 3)
            ? null
            : $"Old revisions take {Math.Min(historyBytes, usedBytes) / Mebibyte} of the store's {usedBytes / Mebibyte} MiB, and no retention is "
                + "configured. Set HistoryBytesMax (for raftkv serve: --auto-compaction-retention), or compact.";
        if (!wasOn && _warning is { } warning)
            StoreLog.HistoryLarge(_logger, _node.Status.NodeId, warning);
    }
}
