using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Persistence;

/// <summary>The damage in one group's log that still needs repair.</summary>
internal sealed class GroupDamage
{
    private const int LocationsListedMax = 4;

    private GroupDamage(IReadOnlyList<LogHole> holes, bool mayHaveLostData, LogIndex lastConfigurationIndex, string locations) =>
        (Holes, IsDoubtful, ConfigurationsThrough, Places) = (holes, mayHaveLostData, lastConfigurationIndex, locations);

    /// <summary>No damage.</summary>
    public static GroupDamage None { get; } = new([], false, LogIndex.Zero, "");

    /// <summary>The ranges of missing entries, in order. Each can be fetched from any member that has its anchor.</summary>
    public IReadOnlyList<LogHole> Holes { get; }

    /// <summary>
    /// Whether the extent of the loss is unknown: the latest term and vote, or the last entries, may be gone. The member must then be readmitted by
    /// the group.
    /// </summary>
    public bool IsDoubtful { get; }

    /// <summary>Whether nothing is missing.</summary>
    public bool IsNone => Holes.Count == 0 && !IsDoubtful;

    /// <summary>The index of the last entry that is known to carry a configuration, whether or not it is readable.</summary>
    public LogIndex ConfigurationsThrough { get; }

    /// <summary>A description of where the log is damaged and what is missing.</summary>
    public string Places { get; }

    /// <summary>Determines a group's damage in an open log.</summary>
    internal static GroupDamage FindInLog(WriteAheadLog log, long walGroupId, PersistedGroupState state)
    {
        if (log.Recovery.Damage.Count == 0 && !state.MayHaveLostData)
            return None;
        long firstIndex = Math.Max(log.FirstIndex(walGroupId), state.LogBasePosition.Index.Value + 1);
        long lastIndex = log.LastIndex(walGroupId);
        bool isLogHeadMissing = lastIndex > state.LogBasePosition.Index.Value && firstIndex > state.LogBasePosition.Index.Value + 1;
        List<(long First, long Last)> missingRanges = FindMissingRanges(log, walGroupId, firstIndex, lastIndex);
        List<LogHole> holes = [];
        bool isLogTailMissing = false;
        foreach ((long firstMissingIndex, long lastMissingIndex) in missingRanges)
        {
            if (FindKnownPositionAtHoleEnd(log, walGroupId, lastMissingIndex, lastIndex) is { } anchor)
                holes.Add(new LogHole(new LogIndex(firstMissingIndex), new LogIndex(lastMissingIndex), anchor));
            else
                isLogTailMissing = true;
        }
        bool mayHaveLostData = state.MayHaveLostData || isLogHeadMissing || isLogTailMissing;
        if (holes.Count == 0 && !mayHaveLostData)
            return None;
        LogIndex lastConfigurationIndex = state.ConfigurationIndexes.Length == 0 ? state.LogBasePosition.Index : state.ConfigurationIndexes[^1];
        return new GroupDamage(holes, mayHaveLostData, lastConfigurationIndex, Describe(log, walGroupId, missingRanges, mayHaveLostData));
    }

    private static LogPosition? FindKnownPositionAtHoleEnd(WriteAheadLog log, long walGroupId, long lastLostIndex, long lastIndex)
    {
        for (long index = lastLostIndex; index <= Math.Min(lastLostIndex + 1, lastIndex); index++)
        {
            if (log.Tag(walGroupId, index) is not WriteAheadLog.UnknownTag and var termTag)
                return new LogPosition(new Term(termTag), new LogIndex(index));
        }
        return null;
    }

    // Damaged entries may have been released, overwritten or repaired since they were found.
    private static List<(long First, long Last)> FindMissingRanges(WriteAheadLog log, long walGroupId, long firstIndex, long lastIndex)
    {
        SortedSet<long> missingIndexes = [];
        foreach (WalLoss loss in log.Recovery.Damage.SelectMany(damage => damage.Lost).Where(loss => loss.Group == walGroupId))
        {
            for (long index = Math.Max(firstIndex, loss.FirstIndex); index <= Math.Min(lastIndex, loss.LastIndex); index++)
            {
                if (!IsReadable(log, walGroupId, index))
                    missingIndexes.Add(index);
            }
        }
        List<(long First, long Last)> missingRanges = [];
        foreach (long index in missingIndexes)
        {
            if (missingRanges.Count > 0 && missingRanges[^1].Last == index - 1)
                missingRanges[^1] = (missingRanges[^1].First, index);
            else
                missingRanges.Add((index, index));
        }
        return missingRanges;
    }

    private static bool IsReadable(WriteAheadLog log, long walGroupId, long index)
    {
        if (log.Tag(walGroupId, index) == WriteAheadLog.UnknownTag)
            return false;
        try
        {
            log.Read(walGroupId, index, index, long.MaxValue, []);
            return true;
        }
        catch (StorageCorruptException)
        {
            return false;
        }
    }

    private static string Describe(WriteAheadLog log, long walGroupId, List<(long First, long Last)> missingRanges, bool mayHaveLostData)
    {
        List<string> lossDescriptions =
            [.. missingRanges.Select(range => range.First == range.Last ? $"entry {range.First}" : $"entries {range.First} to {range.Last}")];
        if (LogDamageRecorder.WasPreviousLogQuarantined(log) && log.State(walGroupId).IsEmpty)
            return $"all entries of group {walGroupId} (the log was missing or unreadable; see the files that end with .damaged)";
        if (mayHaveLostData)
            lossDescriptions.Add("possibly newer entries or the term and vote");
        List<string> locations =
            [.. log.Recovery.Damage.Take(LocationsListedMax).Select(damage => damage.Describe())];
        if (log.Recovery.Damage.Count > LocationsListedMax)
            locations.Add($"and {log.Recovery.Damage.Count - LocationsListedMax} more");
        return $"{string.Join(", ", lossDescriptions)} of group {walGroupId}" + (locations.Count > 0 ? $" ({string.Join("; ", locations)})" : "");
    }
}
