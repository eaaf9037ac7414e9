using RaftKv.Watch;
using Writes = System.Collections.Generic.Dictionary<string, string?>;

namespace RaftKv.Hosting.Settings;

/// <summary>Remembers which settings were written together, so that options never get a part of a transaction. Not thread-safe.</summary>
/// <remarks>
/// The current keys show only a part of a transaction, because they lack what it deleted and what was overwritten since. The events of the watch and
/// the states in the history add the rest.
/// </remarks>
internal sealed class SettingTransactions
{
    // A null value is a deletion.
    private readonly SortedDictionary<long, Writes> _writesByRevision = [];

    // A listener does not say which value it refuses, so all values of these transactions count as bad.
    private readonly HashSet<long> _revisionsRefusedByListener = [];

    // Usually all changes apply, and nobody asks for their transactions. So the puts of a state are grouped only on demand.
    private readonly List<StoredSettings> _ungroupedStates = [];

    public void RecordPuts(StoredSettings state) => _ungroupedStates.Add(state);

    public void RecordEvents(IEnumerable<WatchEvent> events, StoredSettings current)
    {
        foreach (WatchEvent change in events)
        {
            if (change.Current is { } pair)
                RecordPuts(new StoredSettings(current.Prefix, [pair], change.Revision));
            else
                Record(change.Revision, current.NameOf(KeyTextDecoder.Decode(change.Key.Span)), value: null);
        }
    }

    public void RecordEarlierState(StoredSettings earlier, StoredSettings later)
    {
        RecordPuts(earlier);
        if (earlier.Revision != later.Revision - 1)
            return;
        foreach (string name in earlier.Names.Where(name => later.ModRevisionOf(name) == 0))
            Record(later.Revision, name, value: null);
    }

    public void RecordListenerRefusal(IEnumerable<string> names, StoredSettings state) =>
        _revisionsRefusedByListener.UnionWith(names.Select(state.ModRevisionOf));

    /// <summary>Keeps only the transactions that still have a change to apply.</summary>
    public void ForgetApplied(SettingValues published, SettingValues desired, StoredSettings state)
    {
        if (published.Fingerprint == desired.Fingerprint)
            _ungroupedStates.Clear();
        foreach (long revision in GroupWrites().Keys.Except(ListPending(published, state).Select(static pending => pending.Key)).ToArray())
            _writesByRevision.Remove(revision);
        _revisionsRefusedByListener.IntersectWith(_writesByRevision.Keys);
    }

    /// <summary>The settings that were written together with one of the names, and that the same options read. It includes those names.</summary>
    public HashSet<string> ListCompanions(IReadOnlyCollection<string> names, SettingsTrials trials) => new(
        GroupWrites().Values.Where(static writes => writes.Count > 1).SelectMany(writes =>
        {
            ConfigurationReads[] readers = ListReaders(names.Where(writes.ContainsKey), trials);
            return writes.Keys.Where(name => readers.Any(reads => reads.DependsOn(name)));
        }),
        SettingNames.Comparer);

    /// <summary>Returns the changes of a candidate that must wait, because their options would lack another change of the same transaction.</summary>
    /// <param name="current">The values before the changes.</param>
    /// <param name="candidate">The values after some of the changes.</param>
    /// <param name="target">The values after all changes.</param>
    /// <param name="state">The keys that the changes come from.</param>
    /// <param name="trials">Knows which options read which settings.</param>
    public IEnumerable<string> ListPrematureChanges(
        SettingValues current, SettingValues candidate, SettingValues target, StoredSettings state, SettingsTrials trials)
    {
        string[] refusedNames = candidate.Differences(target);
        HashSet<string> sectionsWithValues = new(candidate.Items.Keys.Select(SettingNames.SectionOf), SettingNames.Comparer);
        ILookup<string, string> refusedRecords = refusedNames.Where(name => !sectionsWithValues.Contains(SettingNames.SectionOf(name)))
            .ToLookup(SettingNames.SectionOf, SettingNames.Comparer);
        foreach ((long revision, Writes writes) in ListPending(current, state))
        {
            ConfigurationReads[] waiting = ListReaders(
                writes.Keys.Where(name => candidate[name] != target[name] && candidate[name] != writes[name] && !IsSpoiledLater(name)), trials);
            foreach (string name in writes.Keys.Where(name => candidate[name] != current[name] && waiting.Any(reads => reads.HasRead(name))))
            {
                // The correction of a bad value belongs to the transaction. Any other later write stands alone.
                if (IsLastWrite(name, revision, state) || _revisionsRefusedByListener.Contains(revision)
                    || !trials.AddsNoViolation(current, current.With(name, writes[name])))
                    yield return name;
            }

            // One bad value can make a whole record invalid. If it has replaced a value that is not known, the transaction is not to blame.
            bool IsSpoiledLater(string name) => refusedRecords[SettingNames.SectionOf(name)]
                .Any(other => !writes.ContainsKey(other) && state.WasOverwrittenAfter(other, revision));
        }
    }

    // If no options have read a setting, it can still be refused as unknown by those that list its section.
    private static ConfigurationReads[] ListReaders(IEnumerable<string> names, SettingsTrials trials) =>
    [
        .. names.SelectMany(name => trials.Reads.Values.Where(reads => reads.HasRead(name)).ToArray() is { Length: > 0 } readers
            ? readers
            : trials.Reads.Values.Where(reads => reads.DependsOn(name))).Distinct(),
    ];

    private IEnumerable<KeyValuePair<long, Writes>> ListPending(SettingValues values, StoredSettings state) =>
        GroupWrites().Where(transaction => transaction.Value.Count > 1 && transaction.Key <= state.Revision
            && transaction.Value.Any(write => values[write.Key] != write.Value && IsLastWrite(write.Key, transaction.Key, state)));

    private bool IsLastWrite(string name, long revision, StoredSettings state) =>
        state.ModRevisionOf(name) == (_writesByRevision[revision][name] is null ? 0 : revision);

    private SortedDictionary<long, Writes> GroupWrites()
    {
        foreach (StoredSettings state in _ungroupedStates)
        {
            foreach (string name in state.Names)
                Record(state.ModRevisionOf(name), name, state.ValueOf(name));
        }
        _ungroupedStates.Clear();
        return _writesByRevision;
    }

    private void Record(long revision, string name, string? value)
    {
        if (!_writesByRevision.TryGetValue(revision, out Writes? writes))
            _writesByRevision[revision] = writes = new Writes(SettingNames.Comparer);
        writes[name] = value;
    }
}
