using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Wal;

/// <summary>Opens the files of a log for writing, or creates them.</summary>
internal static class LogOpener
{
    public static RecoveredLog Open(IStorageDirectory directory, WalOptions options, Action<LogRecoveryReader>? verifyRecords = null)
    {
        LogRecoveryReader reader = new(directory, options.UsesBackgroundThreads);
        try
        {
            SegmentFileManager fileManager = new(directory, options);
            if (reader.IsNewLog)
                return CreateLog(reader, fileManager, options);
            reader.ReadAndReplaySegments(options.ReportProgress, options.AcceptsUnknownEnd);
            verifyRecords?.Invoke(reader);
            List<WalDamage> damageFindings = reader.Damage;
            if (damageFindings.Count > 0 && !options.KeepWhatFollowsDamage)
                throw new StorageCorruptException(damageFindings[0].File, damageFindings[0].Offset, damageFindings[0].What);
            damageFindings.ForEach(finding => fileManager.MarkDamaged(finding.File));
            // A killed or failed process may have left records and a segment name unflushed. They are readable and will be treated as durable, so
            // flush them now. A seal must be durable before anything is written after it.
            if (!reader.SegmentScanResults[^1].WasWrittenTo && reader.Segments.Count > 1)
                reader.Segments[^2].File.Flush();
            reader.Segments[^1].File.Flush();
            directory.Flush();
            RecycleUnneededFiles(reader, fileManager);
            return BuildRecoveredLog(reader, fileManager, damageFindings);
        }
        catch
        {
            reader.Dispose();
            throw;
        }
    }

    private static RecoveredLog CreateLog(LogRecoveryReader reader, SegmentFileManager fileManager, WalOptions options)
    {
        CandidateSegmentFile? unfinishedSegment = reader.CandidateFiles.FirstOrDefault();
        WalTornTail? tornTail = unfinishedSegment is null ? null : new WalTornTail(unfinishedSegment.File.Name, 0, unfinishedSegment.File.Length);
        reader.Dispose();
        long logIdentity = options.Identity != 0 ? options.Identity : SegmentFileManager.GenerateLogIdentity();
        WalSegment segment = fileManager.PrepareDurableSegment(logIdentity, 1, 0);
        return new RecoveredLog
        {
            LogIdentity = logIdentity,
            Segments = [segment],
            Groups = [],
            FileManager = fileManager,
            OldestNeededSegment = 1,
            NextRecordOffset = WalSegmentHeader.HeaderAreaBytes,
            LastHeaderChecksum = segment.Header.ChecksumSeed,
            TornWriteEnd = WalSegmentHeader.HeaderAreaBytes,
            HasSegmentStartRecords = false,
            PreviousSegmentSealChecksum = 0,
            Report = new WalRecoveryReport { TornTail = tornTail },
        };
    }

    private static RecoveredLog BuildRecoveredLog(LogRecoveryReader reader, SegmentFileManager fileManager, List<WalDamage> damageFindings)
    {
        SegmentScanResult lastScan = reader.SegmentScanResults[^1];
        return new RecoveredLog
        {
            LogIdentity = reader.Segments[^1].Header.LogIdentity,
            Segments = reader.Segments,
            Groups = reader.Groups,
            FileManager = fileManager,
            OldestNeededSegment = reader.OldestNeededSegment,
            NextRecordOffset = lastScan.NextRecordOffset,
            LastHeaderChecksum = lastScan.LastHeaderChecksum,
            TornWriteEnd = lastScan.HasTornWrite ? lastScan.TornWriteEnd : lastScan.NextRecordOffset,
            HasSegmentStartRecords = lastScan.WasWrittenTo,
            HasDamagedStartRecords = lastScan.WasWrittenTo && !lastScan.HasIntactStartRecords,
            PreviousSegmentSealChecksum = reader.PreviousSegmentSealChecksum,
            Report = new WalRecoveryReport
            {
                Segments = reader.Segments.Count,
                Bytes = reader.SegmentScanResults.Sum(scan => scan.NextRecordOffset),
                TornTail = reader.TornTail,
                Damage = damageFindings,
                DoubtfulGroups = reader.GroupsWithPossibleLoss,
                MayLackGroups = damageFindings.Exists(finding => !finding.LossIsKnown),
            },
        };
    }

    /// <summary>Recycles the files that are not needed: released segments, and a segment that was prepared but never used.</summary>
    private static void RecycleUnneededFiles(LogRecoveryReader reader, SegmentFileManager fileManager)
    {
        long lastSequence = reader.Segments[^1].Header.Sequence;
        foreach (CandidateSegmentFile candidate in reader.CandidateFiles)
        {
            bool isNeeded = candidate.Sequence >= reader.OldestNeededSegment && candidate.Sequence <= lastSequence;
            if (isNeeded && candidate.IsValid)
                continue;
            candidate.Dispose();
            if (!isNeeded)
                fileManager.RecycleOrDelete(candidate.File.Name);
        }
    }
}
