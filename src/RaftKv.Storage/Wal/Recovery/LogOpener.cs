using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Wal;

/// <summary>Opens the files of a log for writing, or creates them.</summary>
internal static class LogOpener
{
    public static RecoveredLog Open(IStorageDirectory directory, WalOptions options)
    {
        LogExaminer examiner = new(directory, options.StartsThreads);
        try
        {
            SegmentFiles files = new(directory, options);
            if (examiner.IsNew)
                return CreateLog(examiner, files, options);
            examiner.Read(progress: null);
            List<WalDamage> damage = examiner.Damage;
            if (damage.Count > 0 && !options.KeepWhatFollowsDamage)
                throw new StorageCorruptException(damage[0].File, damage[0].Offset, damage[0].What);
            damage.ForEach(finding => files.MarkDamaged(finding.File));
            // A killed or failed process may have left records and a segment name unflushed. They are readable and will be treated as durable, so
            // flush them now. A seal must be durable before anything is written after it.
            if (!examiner.Scans[^1].IsStarted && examiner.Segments.Count > 1)
                examiner.Segments[^2].File.Flush();
            examiner.Segments[^1].File.Flush();
            directory.Flush();
            RecycleUnneededFiles(examiner, files);
            return BuildRecoveredLog(examiner, files, damage);
        }
        catch
        {
            examiner.Dispose();
            throw;
        }
    }

    private static RecoveredLog CreateLog(LogExaminer examiner, SegmentFiles files, WalOptions options)
    {
        SegmentCandidate? unfinished = examiner.Candidates.FirstOrDefault();
        WalTornTail? torn = unfinished is null ? null : new WalTornTail(unfinished.File.Name, 0, unfinished.File.Length);
        examiner.Dispose();
        long identity = options.Identity != 0 ? options.Identity : SegmentFiles.GenerateIdentity();
        Segment segment = files.Prepare(identity, 1, 0);
        return new RecoveredLog
        {
            Identity = identity,
            Segments = [segment],
            Groups = [],
            Files = files,
            OldestSegment = 1,
            End = SegmentHeader.AreaBytes,
            LastChecksum = segment.Header.Seed,
            LeftoverEnd = SegmentHeader.AreaBytes,
            IsStarted = false,
            SealChecksum = 0,
            Report = new WalRecoveryReport { TornTail = torn },
        };
    }

    private static RecoveredLog BuildRecoveredLog(LogExaminer examiner, SegmentFiles files, List<WalDamage> damage)
    {
        SegmentScan last = examiner.Scans[^1];
        return new RecoveredLog
        {
            Identity = examiner.Segments[^1].Header.Identity,
            Segments = examiner.Segments,
            Groups = examiner.Groups,
            Files = files,
            OldestSegment = examiner.OldestSegment,
            End = last.End,
            LastChecksum = last.LastChecksum,
            LeftoverEnd = last.IsTorn ? last.LeftoverEnd : last.End,
            IsStarted = last.IsStarted,
            HasDamagedStart = last.IsStarted && !last.HasIntactStart,
            SealChecksum = examiner.SealChecksum,
            Report = new WalRecoveryReport
            {
                Segments = examiner.Segments.Count,
                Bytes = examiner.Scans.Sum(scan => scan.End),
                TornTail = examiner.TornTail,
                Damage = damage,
                DoubtfulGroups = examiner.DoubtfulGroups,
                MayLackGroups = damage.Exists(finding => !finding.LossIsKnown),
            },
        };
    }

    /// <summary>Recycles the files that are not needed: released segments, and a segment that was prepared but never used.</summary>
    private static void RecycleUnneededFiles(LogExaminer examiner, SegmentFiles files)
    {
        long last = examiner.Segments[^1].Header.Sequence;
        foreach (SegmentCandidate candidate in examiner.Candidates)
        {
            bool isNeeded = candidate.Sequence >= examiner.OldestSegment && candidate.Sequence <= last;
            if (isNeeded && candidate.IsValid)
                continue;
            candidate.Dispose();
            if (!isNeeded)
                files.AddSpare(candidate.File.Name);
        }
    }
}
