using RaftKv.Watch;

namespace RaftKv.Hosting.Settings;

/// <summary>Reads the states of the settings that this replica has skipped: those before its start, or within one batch of a watch.</summary>
/// <param name="store">The store.</param>
/// <param name="current">The latest state.</param>
/// <param name="firstRevision">The first revision that the replica has not processed.</param>
/// <param name="knownEvents">All events since that revision, or null if they are unknown.</param>
/// <param name="cancellationToken">Cancels the reads.</param>
internal sealed class SettingsHistory(
    IKeyValueStore store, StoredSettings current, long firstRevision, IReadOnlyList<WatchEvent>? knownEvents, CancellationToken cancellationToken)
{
    // etcd does not say when a watch has delivered the whole history, and a large history must not delay the valid settings for long.
    private static readonly TimeSpan DeletionScanTimeMax = TimeSpan.FromSeconds(5);

    private IReadOnlyList<WatchEvent>? _events = knownEvents;
    private long _eventsFromRevision;

    public StoredSettings Current => current;

    /// <summary>The changes that the watch has delivered. Empty if the settings were loaded instead.</summary>
    public IReadOnlyList<WatchEvent> WatchedEvents { get; } = knownEvents ?? [];

    public bool IsEmpty => firstRevision >= current.Revision;

    /// <summary>Whether the changes precede this replica's start. A section that they deleted whole, perhaps to revoke it, stays deleted.</summary>
    public bool PrecedesStart { get; init; }

    /// <summary>Why a read failed. The history then appears shorter, so that the valid settings still apply. The caller must try again.</summary>
    public RaftKvException? Failure { get; private set; }

    /// <summary>Removes the values that must stay deleted. A member may have published them from its outdated copy of the store.</summary>
    public SettingValues WithoutDeletedSections(SettingValues values)
    {
        if (!PrecedesStart)
            return values;
        HashSet<string> sections = current.ListSections();
        return values.With(values.Items.Keys.Where(name => !sections.Contains(SettingNames.SectionOf(name))), SettingValues.Empty);
    }

    /// <summary>Returns the states just after and just before each put of the names and each of the deletions, newest first.</summary>
    public async IAsyncEnumerable<StoredSettings> WalkBackAsync(IEnumerable<string> names, long[] deletionRevisions)
    {
        for (StoredSettings state = current; ;)
        {
            long lastChange = names.Select(state.ModRevisionOf).Concat(deletionRevisions.Where(revision => revision <= state.Revision))
                .DefaultIfEmpty().Max();
            if (await ReadAsync(Math.Min(lastChange, state.Revision - 1)).ConfigureAwait(false) is not { } earlier)
                yield break;
            state = PrecedesStart ? earlier.LimitTo(state.ListSections()) : earlier;
            yield return state;
        }
    }

    /// <summary>Returns the revisions that deleted a selected name. A deleted key is in no later state, so only a watch can find it.</summary>
    public async Task<long[]> FindDeletionsAsync(Func<string, bool> isSelected, long fromRevision)
    {
        fromRevision = Math.Max(fromRevision, firstRevision);
        if (_events is null || fromRevision < _eventsFromRevision)
        {
            // A second scan reads everything, so that there is no third one.
            _eventsFromRevision = _events is null ? fromRevision : firstRevision;
            _events = await ScanDeletionsAsync(_eventsFromRevision).ConfigureAwait(false);
        }
        return
        [
            .. _events.Where(change => change.Current is null && isSelected(current.NameOf(KeyTextDecoder.Decode(change.Key.Span))))
                .Select(static change => change.Revision).Where(revision => revision >= fromRevision),
        ];
    }

    private async Task<StoredSettings?> ReadAsync(long revision)
    {
        if (revision < firstRevision || Failure is not null)
            return null;
        try
        {
            RangeOptions options = new() { Serializable = true, Revision = revision };
            RangeResult range = await store.RangeAsync(KeyRange.Prefix(current.Prefix), options, cancellationToken).ConfigureAwait(false);
            return new StoredSettings(current.Prefix, range.Items, revision);
        }
        catch (Exception error) when (error is CompactedException or FutureRevisionException or RaftKvException)
        {
            // It is no failure if the queried member does not have that revision.
            Failure = error as RaftKvException;
            return null;
        }
    }

    private async Task<List<WatchEvent>> ScanDeletionsAsync(long nextRevision)
    {
        List<WatchEvent> deletions = [];
        using CancellationTokenSource timeout = new(DeletionScanTimeMax, StoreContext.Of(store).Clock);
        using CancellationTokenSource stop = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        while (nextRevision <= current.Revision && Failure is null && !timeout.IsCancellationRequested)
        {
            try
            {
                WatchOptions options = new() { FromRevision = nextRevision, ReportsProgress = true };
                await foreach (WatchBatch batch in store.WatchAsync(KeyRange.Prefix(current.Prefix), options, stop.Token).ConfigureAwait(false))
                {
                    deletions.AddRange(batch.Events.Where(static change => change.Current is null));
                    nextRevision = batch.Revision + 1;
                    if (nextRevision > current.Revision)
                        break;
                }
            }
            catch (CompactedException compacted)
            {
                nextRevision = Math.Max(nextRevision, compacted.CompactedRevision) + 1;
            }
            catch (RaftKvException failure)
            {
                Failure = failure;
            }
            catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
            {
                break;
            }
        }
        return deletions;
    }
}
