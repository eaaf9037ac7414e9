using RaftKv.Raft.Membership;

namespace RaftKv.Raft.Log;

/// <summary>The configurations of the log. The last one is in effect, committed or not (Raft 6).</summary>
internal sealed class ConfigurationHistory
{
    private readonly List<ConfigurationEntry> _entries = [];

    // The disk identities from configurations that have been discarded.
    private readonly List<MemberIncarnation> _formerIncarnations = [];

    public ConfigurationHistory(RaftRestore restoredState)
    {
        _entries.Add(new ConfigurationEntry(restoredState.Base.Index, restoredState.Configuration));
        foreach (ConfigurationEntry entry in restoredState.Configurations)
        {
            Invariant.Check(entry.Index > _entries[^1].Index && entry.Index <= restoredState.Last);
            _entries.Add(entry);
        }
        (CurrentEntryIndex, Current) = _entries[^1];
        UpdateFirstIndexWithIdentity();
    }

    public Configuration Current { get; private set; }

    /// <summary>The index of the current configuration's entry.</summary>
    public LogIndex CurrentEntryIndex { get; private set; }

    /// <summary>The index of the first retained configuration that has the group's current identity, or zero if there is none.</summary>
    public LogIndex FirstIndexWithGroupIdentity { get; private set; }

    /// <summary>Whether a member was added or removed since bootstrap. Also true if older configurations have been discarded.</summary>
    public bool HasChangedSinceBootstrap
    {
        get
        {
            NodeId[] initialMembers = _entries[0].Configuration.Members();
            return _entries[0].Index != LogIndex.Zero || _entries.Exists(entry => !entry.Configuration.Members().SequenceEqual(initialMembers));
        }
    }

    public void Append(LogIndex index, Configuration configuration)
    {
        Invariant.Check(index > CurrentEntryIndex);
        _entries.Add(new ConfigurationEntry(index, configuration));
        (CurrentEntryIndex, Current) = _entries[^1];
        UpdateFirstIndexWithIdentity();
    }

    /// <summary>
    /// Discards the configurations at or after an index, which restores the previous configuration. Returns true if any was discarded.
    /// </summary>
    public bool TruncateFrom(LogIndex index)
    {
        int countBefore = _entries.Count;
        while (_entries[^1].Index >= index)
            _entries.RemoveAt(_entries.Count - 1);
        (CurrentEntryIndex, Current) = _entries[^1];
        UpdateFirstIndexWithIdentity();
        return _entries.Count < countBefore;
    }

    /// <summary>The configuration that was in effect at an index.</summary>
    public Configuration ConfigurationAt(LogIndex index) => EntryAt(index).Configuration;

    /// <summary>The entry of the configuration that was in effect at an index.</summary>
    public ConfigurationEntry EntryAt(LogIndex index)
    {
        int i = _entries.Count - 1;
        while (i > 0 && _entries[i].Index > index)
            i--;
        return _entries[i];
    }

    /// <summary>Whether a disk identity is known to be one that the member had earlier and has since replaced.</summary>
    public bool IsFormerIncarnation(NodeId node, long incarnation)
    {
        if (Current.IncarnationOf(node) == incarnation)
            return false;
        foreach (ConfigurationEntry entry in _entries)
        {
            if (entry.Configuration.IncarnationOf(node) == incarnation)
                return true;
        }
        return _formerIncarnations.Contains(new MemberIncarnation(node, incarnation));
    }

    /// <summary>Counts the configuration entries after an index.</summary>
    public int CountAfter(LogIndex index)
    {
        int count = 0;
        for (int i = _entries.Count - 1; i > 0 && _entries[i].Index > index; i--)
            count++;
        return count;
    }

    public void CompactTo(LogIndex newBase)
    {
        while (_entries.Count > 1 && _entries[1].Index <= newBase)
        {
            RememberIncarnations(_entries[0]);
            _entries.RemoveAt(0);
        }
    }

    /// <summary>Checks that the retained configurations match the log's configuration entries exactly.</summary>
    public void CheckInvariants(RaftLog log)
    {
        Invariant.Check(_entries[0].Index <= log.Base.Index && CurrentEntryIndex == _entries[^1].Index && Current == _entries[^1].Configuration);
        for (int i = 1; i < _entries.Count; i++)
            Invariant.Check(_entries[i].Index > _entries[i - 1].Index && _entries[i].Index > log.Base.Index);
        int countInLog = 0;
        LogIndex firstIndex = LogIndex.Max(log.FirstIndexInMemory, log.Base.Index.Next);
        for (LogIndex index = firstIndex; index <= log.LastIndex; index = index.Next)
        {
            if (log[index].Kind != EntryKind.Configuration)
                continue;
            countInLog++;
            bool isDecoded = ConfigurationCodec.TryDecode(log[index].Payload.Span, out Configuration configuration);
            Invariant.Check(isDecoded && configuration.Equals(ConfigurationAt(index)));
        }
        Invariant.Check(countInLog == CountAfter(firstIndex.Previous));
    }

    public void ResetTo(LogIndex newBase, Configuration configuration)
    {
        _entries.ForEach(RememberIncarnations);
        _entries.Clear();
        _entries.Add(new ConfigurationEntry(newBase, configuration));
        (CurrentEntryIndex, Current) = _entries[^1];
        UpdateFirstIndexWithIdentity();
    }

    private void UpdateFirstIndexWithIdentity()
    {
        // Count only the configurations with the current identity. A group that was forced into a new cluster had a different one before.
        int firstListOffset = _entries.Count;
        while (firstListOffset > 0 && Current.Identity != 0 && _entries[firstListOffset - 1].Configuration.Identity == Current.Identity)
            firstListOffset--;
        FirstIndexWithGroupIdentity = firstListOffset < _entries.Count ? _entries[firstListOffset].Index : LogIndex.Zero;
    }

    private void RememberIncarnations(ConfigurationEntry entry)
    {
        foreach (MemberIncarnation incarnation in entry.Configuration.Incarnations)
        {
            if (!_formerIncarnations.Contains(incarnation))
                _formerIncarnations.Add(incarnation);
        }
    }
}
