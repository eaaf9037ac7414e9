using Orleans;
using Orleans.Runtime;
using RaftKv.Transactions;

namespace RaftKv.Orleans.Providers;

/// <summary>The reminders of one Orleans service. A key begins with the grain's hash, so a silo's part of the ring is a range of keys.</summary>
internal sealed class ReminderTable(OrleansStoreAdapter store) : IReminderTable
{
    private readonly string _rootPrefix = $"{store.RootPrefix}reminders/";

    public Task StartAsync(CancellationToken cancellationToken = default) => store.WaitForQuorumAsync(cancellationToken);

    public async Task<ReminderEntry?> ReadRow(GrainId grainId, string reminderName) =>
        await store.GetAsync(KeyOf(grainId, reminderName)).ConfigureAwait(false) is { } pair ? ToEntry(pair) : null;

    public Task<ReminderTableData> ReadRows(GrainId grainId) => ReadAsync(KeyRange.Prefix(PrefixOf(grainId)));

    // The range is (begin, end]. It wraps around unless begin is less than end.
    public Task<ReminderTableData> ReadRows(uint begin, uint end) => begin < end
        ? ReadAsync(KeyRange.Between(KeyAfterHash(begin), KeyAfterHash(end)))
        : ReadAsync(KeyRange.Between(KeyAfterHash(begin), KeyAfterHash(uint.MaxValue)), KeyRange.Between(_rootPrefix, KeyAfterHash(end)));

    public async Task<string?> UpsertRow(ReminderEntry entry)
    {
        string key = KeyOf(entry.GrainId, entry.ReminderName);
        Operation put = Operation.Put(key, new ReminderRow(entry.StartAt, entry.Period), RowJsonContext.Default.ReminderRow);
        return OrleansStoreAdapter.ETagOf((await store.WriteAsync(Transaction.Always(put), key).ConfigureAwait(false)).Revision);
    }

    public async Task<bool> RemoveRow(GrainId grainId, string reminderName, string eTag)
    {
        string key = KeyOf(grainId, reminderName);
        Transaction removal = Transaction.When(Compare.Version(key).Greater(0), OrleansStoreAdapter.ETagMatchCondition(key, eTag))
            .Then(Operation.Delete(key));
        return (await store.WriteAsync(removal, key).ConfigureAwait(false)).Succeeded;
    }

    public Task TestOnlyClearTable() => store.WriteAsync(Transaction.Always(Operation.Delete(KeyRange.Prefix(_rootPrefix))), _rootPrefix);

    private string PrefixOf(GrainId grainId) => $"{_rootPrefix}{grainId.GetUniformHashCode():X8}/{KeyPartEncoder.Escape(grainId)}/";

    private string KeyOf(GrainId grainId, string reminderName) => PrefixOf(grainId) + KeyPartEncoder.Escape(reminderName);

    // '0' follows '/' in ASCII, so the result sorts after all keys with this hash and before those with the next hash.
    private string KeyAfterHash(uint hash) => $"{_rootPrefix}{hash:X8}0";

    private async Task<ReminderTableData> ReadAsync(params KeyRange[] ranges)
    {
        List<ReminderEntry> entries = [];
        foreach (KeyRange range in ranges)
            entries.AddRange((await store.ListAsync(range).ConfigureAwait(false)).Select(ToEntry));
        return new ReminderTableData(entries);
    }

    private ReminderEntry ToEntry(KeyValue pair)
    {
        if (pair.KeyText[_rootPrefix.Length..].Split('/') is not [_, string grainType, string grainKey, string reminderName])
            throw new OrleansException($"The key {pair.KeyText} is not a reminder. Delete it, or give Orleans another KeyPrefix.");
        ReminderRow row = RowJsonContext.DeserializeValue(pair, RowJsonContext.Default.ReminderRow);
        return new ReminderEntry
        {
            GrainId = KeyPartEncoder.UnescapeToGrainId(grainType, grainKey),
            ReminderName = KeyPartEncoder.UnescapeToString(reminderName),
            StartAt = row.StartAt,
            Period = row.Period,
            ETag = OrleansStoreAdapter.ETagOf(pair.ModRevision),
        };
    }
}
