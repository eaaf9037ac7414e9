using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Persistence;

/// <summary>
/// Tracks whether a member's log and state lack commands, because it has been treated as a witness. A member with such a gap applies no commands,
/// never leads and serves nothing, whatever its role is now.
/// </summary>
/// <remarks>
/// Nothing is stored, because each start finds the evidence again: a list of members that records this disk as a witness's, a stripped command, or
/// a state that ends before the log begins. A member with a gap therefore releases its log only while it is a witness.
/// </remarks>
internal sealed class DataGapTracker(NodeId self, long incarnation)
{
    // The last entry that may be affected, or zero if there is no gap.
    private LogIndex _gapEnd;

    public bool HasGap => _gapEnd != LogIndex.Zero;

    /// <summary>Whether a list of members has recorded this disk as a witness's. An earlier disk with the same ID does not count.</summary>
    public bool WasWitness { get; private set; }

    /// <summary>Looks for a gap in what is stored.</summary>
    /// <param name="log">The group's part of the log, which may be damaged.</param>
    /// <param name="machineApplied">The last command that the state machine has applied.</param>
    public void Examine(EntryStore log, LogPosition machineApplied)
    {
        Configuration[] lists = log.ReadableConfigurations();
        WasWitness = Array.Exists(lists, RecordsAsWitness);
        // Only a group with a witness has stripped commands, so other groups are spared the scan.
        bool hasWitness = Array.Exists(lists, static list => !list.Witnesses.IsEmpty);
        if (WasWitness || (hasWitness && (machineApplied.Index < log.Base.Index || log.HasStrippedEntries())))
            ExtendTo(LogIndex.Max(log.Base.Index, log.LastIndex));
    }

    /// <summary>Called with entries that are about to be written or applied.</summary>
    public void OnEntries(ReadOnlyMemory<Entry> entries)
    {
        if (StrippedEntries.TakeWhileWhole(entries).Length < entries.Length)
            ExtendTo(entries.Span[^1].Index);
    }

    public void OnConfigurationChanged(LogIndex index, Configuration list)
    {
        if (!RecordsAsWitness(list))
            return;
        WasWitness = true;
        ExtendTo(index);
    }

    /// <summary>A snapshot closes a gap that it covers. A position without a state opens one.</summary>
    public void OnSnapshotInstalled(LogIndex index, Configuration list, bool hasState)
    {
        if (!hasState)
            ExtendTo(index);
        else if (index >= _gapEnd)
            (_gapEnd, WasWitness) = (LogIndex.Zero, false);
        OnConfigurationChanged(index, list);
    }

    /// <summary>Whether this member has a gap, although a list expects it to have all data.</summary>
    /// <remarks>
    /// A joining witness receives stripped commands before it knows its role, and meanwhile passes old lists in which its ID may be a full member's.
    /// Those lists do not record its disk.
    /// </remarks>
    public bool LacksDataIn(Configuration list) =>
        HasGap && list.IsMember(self) && !list.IsWitness(self) && (WasWitness || list.IncarnationOf(self) == incarnation);

    /// <summary>Whether a list has this member as a witness, with its current disk.</summary>
    public bool RecordsAsWitness(Configuration list) => list.IsWitness(self) && list.IncarnationOf(self) == incarnation;

    private void ExtendTo(LogIndex index) => _gapEnd = LogIndex.Max(_gapEnd, index);
}
