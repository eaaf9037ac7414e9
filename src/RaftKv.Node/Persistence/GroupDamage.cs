using System.ComponentModel;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Persistence;

/// <summary>The damage in one group's log that still needs repair.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class GroupDamage
{
    private const int LocationsListedMax = 4;

    private GroupDamage(IReadOnlyList<LogHole> holes, bool isDoubtful, LogIndex configurationsThrough, string locations) =>
        (Holes, IsDoubtful, ConfigurationsThrough, Places) = (holes, isDoubtful, configurationsThrough, locations);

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
    internal static GroupDamage Of(WriteAheadLog log, long group, PersistedGroupState state)
    {
        if (log.Recovery.Damage.Count == 0 && !state.MayHaveLostData)
            return None;
        long first = Math.Max(log.FirstIndex(group), state.Base.Index.Value + 1);
        long last = log.LastIndex(group);
        bool lacksBeginning = last > state.Base.Index.Value && first > state.Base.Index.Value + 1;
        List<(long First, long Last)> missing = FindMissingRanges(log, group, first, last);
        List<LogHole> holes = [];
        bool lacksEnd = false;
        foreach ((long from, long to) in missing)
        {
            if (AnchorOf(log, group, to, last) is { } anchor)
                holes.Add(new LogHole(new LogIndex(from), new LogIndex(to), anchor));
            else
                lacksEnd = true;
        }
        bool isDoubtful = state.MayHaveLostData || lacksBeginning || lacksEnd;
        if (holes.Count == 0 && !isDoubtful)
            return None;
        LogIndex lastConfigurationIndex = state.ConfigurationIndexes.Length == 0 ? state.Base.Index : state.ConfigurationIndexes[^1];
        return new GroupDamage(holes, isDoubtful, lastConfigurationIndex, Describe(log, group, missing, isDoubtful));
    }

    private static LogPosition? AnchorOf(WriteAheadLog log, long group, long lastLostIndex, long last)
    {
        for (long index = lastLostIndex; index <= Math.Min(lastLostIndex + 1, last); index++)
        {
            if (log.Tag(group, index) is not WriteAheadLog.UnknownTag and var tag)
                return new LogPosition(new Term(tag), new LogIndex(index));
        }
        return null;
    }

    // Damaged entries may have been released, overwritten or repaired since they were found.
    private static List<(long First, long Last)> FindMissingRanges(WriteAheadLog log, long group, long first, long last)
    {
        SortedSet<long> indexes = [];
        foreach (WalLoss loss in log.Recovery.Damage.SelectMany(damage => damage.Lost).Where(loss => loss.Group == group))
        {
            for (long index = Math.Max(first, loss.FirstIndex); index <= Math.Min(last, loss.LastIndex); index++)
            {
                if (!IsReadable(log, group, index))
                    indexes.Add(index);
            }
        }
        List<(long First, long Last)> missing = [];
        foreach (long index in indexes)
        {
            if (missing.Count > 0 && missing[^1].Last == index - 1)
                missing[^1] = (missing[^1].First, index);
            else
                missing.Add((index, index));
        }
        return missing;
    }

    private static bool IsReadable(WriteAheadLog log, long group, long index)
    {
        if (log.Tag(group, index) == WriteAheadLog.UnknownTag)
            return false;
        try
        {
            log.Read(group, index, index, long.MaxValue, []);
            return true;
        }
        catch (StorageCorruptException)
        {
            return false;
        }
    }

    private static string Describe(WriteAheadLog log, long group, List<(long First, long Last)> missing, bool isDoubtful)
    {
        List<string> lost =
            [.. missing.Select(range => range.First == range.Last ? $"entry {range.First}" : $"entries {range.First} to {range.Last}")];
        if (LogDamageRecorder.WasPreviousLogLost(log) && log.State(group).IsEmpty)
            return $"all entries of group {group} (the log could not be read and was set aside; its files end with .damaged)";
        if (isDoubtful)
            lost.Add("possibly newer entries or the term and vote");
        List<string> locations =
            [.. log.Recovery.Damage.Take(LocationsListedMax).Select(damage => $"{damage.File}, offset {damage.Offset}: {damage.What}")];
        if (log.Recovery.Damage.Count > LocationsListedMax)
            locations.Add($"and {log.Recovery.Damage.Count - LocationsListedMax} more");
        return $"{string.Join(", ", lost)} of group {group} ({string.Join("; ", locations)})";
    }
}
