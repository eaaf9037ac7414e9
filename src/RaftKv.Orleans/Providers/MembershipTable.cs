using Orleans;
using Orleans.Runtime;
using RaftKv.Transactions;

namespace RaftKv.Orleans.Providers;

/// <summary>
/// The membership table of one Orleans cluster. A heartbeat has its own key, so it changes no ETag, and an update of the row cannot undo it.
/// </summary>
internal sealed class MembershipTable(ProviderStore store, string clusterId) : IMembershipTable
{
    private readonly string _root = RootOf(store, clusterId);

    private string VersionKey => $"{_root}version";

    private string RowPrefix => $"{_root}silos/";

    public Task InitializeMembershipTable(bool tryInitTableVersion) => InitializeMembershipTableAsync(tryInitTableVersion);

    // There is nothing to create: a missing version key is version 0.
    public Task InitializeMembershipTableAsync(bool tryInitTableVersion, CancellationToken cancellationToken = default) =>
        store.WaitForClusterAsync(cancellationToken);

    public async Task<MembershipTableData> ReadAll()
    {
        Dictionary<string, KeyValue> table = await ReadKeysAsync().ConfigureAwait(false);
        List<Tuple<MembershipEntry, string>> rows = [];
        foreach ((MembershipEntry entry, long revision) in RowsOf(table))
        {
            if (table.TryGetValue(HeartbeatKey(entry), out KeyValue? heartbeat)
                && RowJson.Read(heartbeat, RowJson.Default.DateTime) is var time && time > entry.IAmAliveTime)
            {
                entry.IAmAliveTime = time;
            }
            rows.Add(Tuple.Create(entry, ProviderStore.ETagOf(revision)));
        }
        KeyValue? version = table.GetValueOrDefault(VersionKey);
        int number = version is null ? 0 : RowJson.Read(version, RowJson.Default.Int32);
        return new MembershipTableData(rows, new TableVersion(number, ProviderStore.ETagOf(version?.ModRevision ?? 0)));
    }

    public async Task<MembershipTableData> ReadRow(SiloAddress key)
    {
        MembershipTableData table = await ReadAll().ConfigureAwait(false);
        return table.TryGet(key) is { } row ? new MembershipTableData(row, table.Version) : new MembershipTableData(table.Version);
    }

    public Task<bool> InsertRow(MembershipEntry entry, TableVersion tableVersion) =>
        WriteRowAsync(entry, tableVersion, Compare.Version(RowKey(entry)).Equal(0));

    public Task<bool> UpdateRow(MembershipEntry entry, string etag, TableVersion tableVersion) =>
        WriteRowAsync(entry, tableVersion, Exists(entry), ProviderStore.Matches(RowKey(entry), etag));

    // The condition prevents a removed silo's late heartbeat from leaving an orphaned key.
    public Task UpdateIAmAlive(MembershipEntry entry) => store.WriteAsync(
        Transaction.When(Exists(entry)).Then(Operation.Put(HeartbeatKey(entry), entry.IAmAliveTime, RowJson.Default.DateTime)), HeartbeatKey(entry));

    public async Task CleanupDefunctSiloEntries(DateTimeOffset beforeDate)
    {
        foreach ((MembershipEntry entry, string etag) in (await ReadAll().ConfigureAwait(false)).Members)
        {
            DateTime[] updates = [entry.StartTime, entry.IAmAliveTime, .. entry.SuspectTimes!.Select(static vote => vote.Item2)];
            if (entry.Status != SiloStatus.Dead || updates.Max() >= beforeDate.UtcDateTime)
                continue;
            Transaction removal = Transaction.When(ProviderStore.Matches(RowKey(entry), etag))
                .Then(Operation.Delete(RowKey(entry)), Operation.Delete(HeartbeatKey(entry)), Operation.Delete(ShutdownKey(entry)));
            await store.WriteAsync(removal, RowKey(entry)).ConfigureAwait(false);
        }
    }

    public Task DeleteMembershipTableEntries(string clusterId) =>
        store.WriteAsync(Transaction.Always(Operation.Delete(KeyRange.Prefix(RootOf(store, clusterId)))), RootOf(store, clusterId));

    private static string RootOf(ProviderStore store, string clusterId) => $"{store.Root}members/{KeyParts.Escape(clusterId)}/";

    private string RowKey(MembershipEntry entry) => RowPrefix + entry.SiloAddress.ToParsableString();

    private string HeartbeatKey(MembershipEntry entry) => $"{_root}heartbeats/{entry.SiloAddress.ToParsableString()}";

    // Only silos of release dc9170f0 write this key.
    private string ShutdownKey(MembershipEntry entry) => $"{_root}shutdowns/{entry.SiloAddress.ToParsableString()}";

    private Compare Exists(MembershipEntry entry) => Compare.Version(RowKey(entry)).Greater(0);

    private async Task<Dictionary<string, KeyValue>> ReadKeysAsync() =>
        (await store.ListAsync(KeyRange.Prefix(_root)).ConfigureAwait(false)).ToDictionary(static pair => pair.KeyText);

    private IEnumerable<(MembershipEntry Entry, long Revision)> RowsOf(Dictionary<string, KeyValue> table) => table.Values
        .Where(pair => pair.KeyText.StartsWith(RowPrefix, StringComparison.Ordinal))
        .Select(static row => (RowJson.Read(row, RowJson.Default.SiloRow).ToEntry(), row.ModRevision));

    private async Task<bool> WriteRowAsync(MembershipEntry entry, TableVersion version, params Compare[] conditions)
    {
        Transaction write = Transaction.When([ProviderStore.Matches(VersionKey, version.VersionEtag), .. conditions]).Then(
            Operation.Put(RowKey(entry), SiloRow.Of(entry), RowJson.Default.SiloRow),
            Operation.Put(VersionKey, version.Version, RowJson.Default.Int32));
        return (await store.WriteAsync(write, RowKey(entry)).ConfigureAwait(false)).Succeeded;
    }
}
