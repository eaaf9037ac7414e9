namespace RaftKv.Coordination;

/// <summary>Finds the item that follows in a group. It is thread-safe.</summary>
/// <remarks>
/// Later commits only append to a backlog. So the first item of any snapshot is still the first, unless it is gone, and a ticket is passed on that
/// condition. The same holds for the items after it, which saves most reads.
/// </remarks>
internal sealed class GroupBacklogReader(IKeyValueStore store, QueueKeyLayout keyLayout)
{
    private const int PageSizeMin = 16;
    private const int PageSizeMax = 1024;
    private const int EntriesPerGroupMax = 256;
    private const int CachedEntriesMax = 32_768;

    private readonly Lock _lock = new();
    private readonly Dictionary<string, BacklogEntry[]> _entriesByGroup = [];
    private int _cachedEntryCount;

    /// <summary>Returns the first item in the backlog of the group whose ticket has this ID, or null if the backlog is empty.</summary>
    public async ValueTask<BacklogEntry?> FindSuccessorAsync(string id)
    {
        string group = QueueItemIdCodec.EscapedGroupOf(id);
        lock (_lock)
        {
            if (_entriesByGroup.TryGetValue(group, out BacklogEntry[]? cached))
            {
                int next = Array.FindIndex(cached, entry => entry.Id == id) + 1;
                if (next > 0 && next < cached.Length)
                    return cached[next];
                _entriesByGroup.Remove(group);
                _cachedEntryCount -= cached.Length;
            }
        }
        BacklogEntry[] entries = await ReadFrontAsync(id, revision: 0).InPlace();
        lock (_lock)
        {
            if (entries.Length > 1 && _cachedEntryCount + entries.Length > CachedEntriesMax)
                Clear();
            if (entries.Length > 1 && _entriesByGroup.TryAdd(group, entries))
                _cachedEntryCount += entries.Length;
        }
        return entries.FirstOrDefault();
    }

    /// <summary>Like <see cref="FindSuccessorAsync"/>, for a vacant ticket. What was read before may be the reason why it is vacant.</summary>
    public async Task<BacklogEntry?> ReadFirstAsync(string id, long revision = 0) => (await ReadFrontAsync(id, revision).InPlace()).FirstOrDefault();

    /// <summary>Forgets what was read, because a restore can bring deleted items back.</summary>
    public void Clear()
    {
        lock (_lock)
        {
            _entriesByGroup.Clear();
            _cachedEntryCount = 0;
        }
    }

    // The keys sort by ID. An unread item was committed no earlier than the revision in the last ID, so the commits before that are complete.
    private async ValueTask<BacklogEntry[]> ReadFrontAsync(string id, long revision)
    {
        (QueueKeyLayout.KeyFolder backlog, string group) = (keyLayout.Groups.BacklogOf(id), QueueItemIdCodec.EscapedGroupOf(id));
        List<BacklogEntry> entries = [];
        long? firstRevision = null;
        KeyRange remainingRange = backlog.AllKeys;
        for (int pageSize = PageSizeMin; ; pageSize = Math.Min(4 * pageSize, PageSizeMax))
        {
            RangeOptions options = new() { Limit = pageSize, Revision = revision, Serializable = StoreContext.Of(store).IsEmbedded };
            RangeResult page = await store.RangeAsync(remainingRange, options).InPlace();
            // A later page can have a commit that follows one which the earlier pages have missed.
            firstRevision ??= page.Revision;
            entries.AddRange(page.Items.Where(pair => pair.CreateRevision <= firstRevision)
                .Select(pair => new BacklogEntry(
                    QueueItemIdCodec.WithGroup(backlog.IdOf(pair), group), new QueuePosition(pair.CreateRevision, QueuePosition.DecodeIndex(pair)))));
            entries = [.. entries.OrderBy(static entry => entry.Position.SequenceNumber).Take(EntriesPerGroupMax)];
            long unreadRevision = page.More ? QueueItemIdCodec.RevisionOf(backlog.IdOf(page.Items[^1])) : long.MaxValue;
            if (!page.More || (entries is [var first, ..] && first.Position.Revision < unreadRevision))
                return [.. entries.TakeWhile(entry => entry.Position.Revision < unreadRevision)];
            remainingRange = KeyRange.Between(backlog.Key(backlog.IdOf(page.Items[^1]) + '\0'), remainingRange.End!.Value);
        }
    }
}
