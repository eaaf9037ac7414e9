using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Wal;

/// <summary>Reads all files of a log and reports their content, without changing them.</summary>
/// <remarks>
/// The writer switches segments in an order that makes every crash recognizable. It durably prepares the next segment, durably seals the current
/// segment, and only then writes to the next. An unsealed segment is therefore the last in use, any file after it was only prepared, and a sealed
/// segment must be followed by a valid file.
/// </remarks>
internal sealed class LogRecoveryReader : IDisposable
{
    private readonly SortedDictionary<long, CandidateSegmentFile> _candidateFiles = [];
    private readonly WalReplayer _replayer = new();
    private readonly bool _readsAhead;

    /// <summary>Opens the files of a log.</summary>
    /// <param name="directory">The directory.</param>
    /// <param name="readsAhead">Whether to read the next segment ahead on a background thread.</param>
    public LogRecoveryReader(IStorageDirectory directory, bool readsAhead)
    {
        _readsAhead = readsAhead;
        try
        {
            foreach (string name in directory.List())
            {
                if (WalSegmentHeader.TryParseFileName(name, out long sequence))
                    _candidateFiles.Add(sequence, CandidateSegmentFile.Open(directory, name, sequence));
            }
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    public IEnumerable<CandidateSegmentFile> CandidateFiles => _candidateFiles.Values;

    /// <summary>Whether the log has no files, or only a first segment whose preparation was interrupted by a crash.</summary>
    public bool IsNewLog => _candidateFiles.Count == 0
        || (_candidateFiles.Count == 1 && _candidateFiles.TryGetValue(1, out CandidateSegmentFile? onlyCandidate) && onlyCandidate.IsPartlyCreated);

    /// <summary>The readable segments that the log still needs, in order. New records are appended to the last one.</summary>
    public List<WalSegment> Segments { get; } = [];

    /// <summary>The scan of each of the <see cref="Segments"/>.</summary>
    public List<SegmentScanResult> SegmentScanResults { get; } = [];

    /// <summary>The sequence number of the oldest segment that the log still needs.</summary>
    public long OldestNeededSegment { get; private set; }

    public SortedList<long, WalGroupIndex> Groups => _replayer.Groups;

    public List<WalDamage> Damage => _replayer.DamageCollector.ToList();

    public List<long> GroupsWithPossibleLoss => _replayer.GroupsWithPossibleLoss;

    public WalTornTail? TornTail =>
        SegmentScanResults.Count > 0 && SegmentScanResults[^1].HasTornWrite
            ? new WalTornTail(
                Segments[^1].Name, SegmentScanResults[^1].NextRecordOffset,
                Math.Max(SegmentScanResults[^1].TornWriteEnd - SegmentScanResults[^1].NextRecordOffset, WalRecordHeader.SizeBytes))
            : null;

    /// <summary>The header checksum of the last record before the last segment; 0 if there is only one segment.</summary>
    public uint PreviousSegmentSealChecksum => SegmentScanResults.Count > 1 ? SegmentScanResults[^2].LastHeaderChecksum : 0;

    public void Dispose()
    {
        foreach (CandidateSegmentFile candidate in _candidateFiles.Values)
            candidate.Dispose();
    }

    /// <summary>Reads the segments needed and replays them.</summary>
    /// <param name="progress">Called before each segment with its file name, the number of segments read, and the total.</param>
    /// <param name="acceptsUnknownEnd">Whether the log may continue beyond the records that can be read.</param>
    /// <exception cref="StorageCorruptException">The end of the log cannot be determined.</exception>
    /// <exception cref="WalFormatException">A file belongs to another log or has a later format.</exception>
    public void ReadAndReplaySegments(Action<WalProgress>? progress, bool acceptsUnknownEnd = false)
    {
        ThrowIfNewerFormatOrForeign();
        (OldestNeededSegment, long latestSequence) = FindSegmentRange();
        _replayer.OldestNeededSegment = OldestNeededSegment;
        for (long sequence = OldestNeededSegment; sequence <= latestSequence; sequence++)
        {
            progress?.Invoke(
                new WalProgress(
                    WalSegmentHeader.FileName(sequence), (int)(sequence - OldestNeededSegment), (int)(latestSequence - OldestNeededSegment + 1)));
            if (sequence < latestSequence)
                StartReadAhead(sequence + 1);
            ReadSegment(sequence, isLast: sequence == latestSequence);
        }

        if (acceptsUnknownEnd)
            return;
        if (SegmentScanResults[^1].IsSealed)
            ReadPreparedSegment(latestSequence + 1);
        if (SegmentScanResults[^1].HasUnreadableEnd)
            throw new StorageCorruptException(
                Segments[^1].Name, SegmentScanResults[^1].NextRecordOffset, "the device cannot read the end of the log");
    }

    private void ReadSegment(long sequence, bool isLast)
    {
        string name = WalSegmentHeader.FileName(sequence);
        if (!_candidateFiles.TryGetValue(sequence, out CandidateSegmentFile? candidate))
        {
            const string description = "the segment is missing, although the log continues after it";
            _replayer.DamageCollector.Add(WalDamageKind.MissingSegment, name, 0, 0, description, lossIsKnown: false);
            return;
        }

        if (candidate.Damage is { } damage)
        {
            _replayer.DamageCollector.Add(damage.Kind, name, damage.Offset, damage.Bytes, damage.What, lossIsKnown: false);
            return;
        }

        WalSegment segment = new(candidate.Header, candidate.File);
        SegmentScanResult scan = candidate.ReadRecords();
        if (BreaksChecksumChain(sequence, scan))
        {
            const string description = "the segment does not follow the one before";
            _replayer.DamageCollector.Add(WalDamageKind.Records, name, WalSegmentHeader.HeaderAreaBytes, 0, description, lossIsKnown: false);
        }

        Segments.Add(segment);
        SegmentScanResults.Add(scan);
        _replayer.Apply(segment, scan);
        if (isLast || scan.IsSealed)
            return;
        long remainingBytes = candidate.Header.FileBytes - scan.NextRecordOffset;
        _replayer.DamageCollector.Add(
            WalDamageKind.Records, name, scan.NextRecordOffset, remainingBytes, "the segment is truncated, although a later segment is in use",
            false);
    }

    private void StartReadAhead(long sequence)
    {
        if (_readsAhead && _candidateFiles.TryGetValue(sequence, out CandidateSegmentFile? candidate) && candidate.IsValid)
            candidate.StartReadAhead();
    }

    /// <summary>Whether a segment's start record and the previous segment's seal are both intact, but do not match.</summary>
    private bool BreaksChecksumChain(long sequence, SegmentScanResult scan)
    {
        if (Segments.Count == 0 || Segments[^1].Header.Sequence != sequence - 1 || !SegmentScanResults[^1].IsSealed || scan.Records.Count == 0)
            return false;
        ScannedRecord firstRecord = scan.Records[0];
        return firstRecord.Header.Type == WalRecordType.SegmentStart && firstRecord.Header.Tag != SegmentScanResults[^1].LastHeaderChecksum;
    }

    /// <summary>Reads the segment after a sealed last segment. It was prepared but has not been used yet.</summary>
    private void ReadPreparedSegment(long sequence)
    {
        string name = WalSegmentHeader.FileName(sequence);
        if (!_candidateFiles.TryGetValue(sequence, out CandidateSegmentFile? candidate))
            throw new StorageCorruptException(name, 0, "the segment is missing, although the previous segment refers to it");
        if (candidate.Damage is { } damage)
            throw new StorageCorruptException(name, damage.Offset, damage.What);
        Segments.Add(new WalSegment(candidate.Header, candidate.File));
        SegmentScanResults.Add(candidate.ReadRecords());
    }

    private void ThrowIfNewerFormatOrForeign()
    {
        CandidateSegmentFile? firstValidFile = null;
        foreach (CandidateSegmentFile candidate in _candidateFiles.Values)
        {
            if (candidate.Damage is { Kind: WalDamageKind.NewerFormat } damage)
                throw new WalFormatException(damage);
            if (!candidate.IsValid)
                continue;
            firstValidFile ??= candidate;
            if (candidate.Header.LogIdentity == firstValidFile.Header.LogIdentity)
                continue;
            const string description = "the segment belongs to a different log than the previous segments";
            throw new WalFormatException(new WalDamage(WalDamageKind.ForeignSegment, candidate.File.Name, 0, 0, description, [], false));
        }
    }

    /// <summary>Returns the sequence numbers of the oldest segment that is still needed, and of the newest segment that has records.</summary>
    private (long Oldest, long Latest) FindSegmentRange()
    {
        long latestSequence = 0;
        foreach (CandidateSegmentFile candidate in _candidateFiles.Values.Reverse())
        {
            if (!candidate.IsValid)
                continue;
            // If this segment is unused, the log ends in the previous segment, so read that ahead.
            if (candidate.IsFirstRecordZeroed)
                StartReadAhead(candidate.Sequence - 1);
            if (!candidate.ReadRecords().WasWrittenTo)
                continue;
            latestSequence = Math.Max(latestSequence, candidate.Sequence);
            if (candidate.ReadRecords().OldestNeededSegment is > 0 and long oldestSequence)
                return (oldestSequence, latestSequence);
        }

        CandidateSegmentFile oldestFile = _candidateFiles.Values.First();
        if (latestSequence > 0)
            return (oldestFile.Sequence, latestSequence);
        if (oldestFile.Damage is { } damage)
            throw new StorageCorruptException(damage.File, damage.Offset, damage.What);
        if (oldestFile.Sequence != 1)
            throw new StorageCorruptException(WalSegmentHeader.FileName(oldestFile.Sequence - 1), 0, "the segment is missing");
        return (1, 1);
    }
}
