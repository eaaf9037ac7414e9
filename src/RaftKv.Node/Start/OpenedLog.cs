using RaftKv.Node.Start;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Persistence;

/// <summary>Opens a member's log, which other members may have to repair.</summary>
/// <param name="Log">The log.</param>
/// <param name="Unreadable">Why the previous log was unreadable and has just been quarantined (renamed), or null if it was readable.</param>
internal sealed record OpenedLog(WriteAheadLog Log, StorageCorruptException? Unreadable)
{
    /// <summary>An empty file that represents a lost log. It counts as a quarantined segment, so the log that replaces it is not trusted.</summary>
    internal const string LostLogFileName = "missing" + QuarantineSuffix;

    private const string SegmentSuffix = ".wal";
    private const string QuarantineSuffix = ".wal.damaged";

    /// <summary>
    /// Opens a log with all intact records, and marks the groups that may have lost data. If the log's end cannot be determined, its files are
    /// renamed and a new log is started. Its groups then wait to be readmitted.
    /// </summary>
    /// <param name="directory">The log's directory.</param>
    /// <param name="options">The log's options.</param>
    /// <param name="others">The number of other members. Fewer than two could not readmit this member, so the log is then never replaced.</param>
    /// <param name="number">A random number for this opening of the log.</param>
    /// <exception cref="StorageException">The log cannot be opened.</exception>
    public static OpenedLog Open(IStorageDirectory directory, WalOptions options, int others, long number)
    {
        ArgumentNullException.ThrowIfNull(directory);
        StorageCorruptException? corruptionError = null;
        WriteAheadLog log;
        try
        {
            log = WriteAheadLog.OpenUnguarded(directory, options);
        }
        catch (StorageCorruptException corruption) when (!StartPolicy.PlanLog(new LogFacts(LogCondition.Unreadable, others)).IsRefusal)
        {
            Quarantine(directory);
            corruptionError = corruption;
            log = WriteAheadLog.OpenUnguarded(directory, options);
        }
        return FinishOpening(
            log, corruptionError, number, () => directory.List().Any(name => name.Contains(QuarantineSuffix, StringComparison.Ordinal)));
    }

    /// <summary>
    /// Marks the groups that may have lost data in a custom log store, whose files cannot be renamed. The log is closed if this throws.
    /// </summary>
    /// <param name="log">The log, just opened.</param>
    /// <param name="others">How many other members there are.</param>
    /// <param name="number">A random number for this opening of the log.</param>
    /// <exception cref="RaftKvException">The log has lost something, and too few other members exist to repair it.</exception>
    public static OpenedLog Of(WriteAheadLog log, int others, long number)
    {
        ArgumentNullException.ThrowIfNull(log);

        // Fail before recording the damage, which would overwrite data that an operator might still recover by hand.
        if (log.Recovery.Damage.FirstOrDefault(damage => !damage.LossIsKnown) is { } damageOfUnknownExtent
            && StartPolicy.PlanLog(new LogFacts(LogCondition.LostWrites, others)).IsRefusal)
        {
            log.Dispose();
            throw NodeErrorFactory.IrreparableLog(
                $"{(damageOfUnknownExtent.Lost.Count == 0 ? "acknowledged writes" : "its term and vote")} ({damageOfUnknownExtent.File}: "
                    + $"{damageOfUnknownExtent.What})");
        }
        return FinishOpening(log, null, number, () => false);
    }

    private static OpenedLog FinishOpening(
        WriteAheadLog log, StorageCorruptException? corruptionError, long incarnationEpoch, Func<bool> hasQuarantinedFiles)
    {
        try
        {
            LogDamageRecorder.RecordPossibleDataLoss(log, incarnationEpoch, hasQuarantinedFiles());
            WalGroupIdMapper.ReleaseEntriesOfUnusedIds(log);
            return new OpenedLog(log, corruptionError);
        }
        catch
        {
            log.Dispose();
            throw;
        }
    }

    // Rename the newest file first. After a crash, the remaining files are then an incomplete log, and are renamed at the next start.
    private static void Quarantine(IStorageDirectory directory)
    {
        foreach (string name in directory.List().Where(name => name.EndsWith(SegmentSuffix, StringComparison.Ordinal)).Reverse())
        {
            string newName = name[..^SegmentSuffix.Length] + QuarantineSuffix;
            while (directory.Exists(newName))
                newName += "+";
            directory.RenameNew(name, newName);
            directory.Flush();
        }
    }
}
