using Orleans;
using Orleans.Runtime;
using RaftKv.Transactions;

namespace RaftKv.Orleans.Providers;

/// <summary>The keys of one Orleans cluster's membership table (docs/format.md), and the transactions that write them.</summary>
internal sealed class MembershipTableSchema(OrleansStoreAdapter store, string clusterId)
{
    private readonly string _rootPrefix = $"{store.RootPrefix}members/{KeyPartEncoder.Escape(clusterId)}/";

    public KeyRange AllKeys => KeyRange.Prefix(_rootPrefix);

    public string VersionKey => $"{_rootPrefix}version";

    public string HeartbeatRequestKey => $"{_rootPrefix}roll-call";

    public string RowPrefix => $"{_rootPrefix}silos/";

    public string RowKey(SiloAddress silo) => RowPrefix + silo.ToParsableString();

    public string HeartbeatKey(SiloAddress silo) => $"{_rootPrefix}heartbeats/{silo.ToParsableString()}";

    // Only silos of release 0.2 write this key.
    public string LegacyShutdownKey(SiloAddress silo) => $"{_rootPrefix}shutdowns/{silo.ToParsableString()}";

    public Transaction CreateInsertRowTransaction(MembershipEntry entry, TableVersion version) =>
        CreateWriteRowTransaction(entry, version, Compare.Version(RowKey(entry.SiloAddress)).Equal(0));

    public Transaction CreateUpdateRowTransaction(MembershipEntry entry, string etag, TableVersion version) =>
        CreateWriteRowTransaction(
            entry, version, RowExistsCondition(entry.SiloAddress), OrleansStoreAdapter.ETagMatchCondition(RowKey(entry.SiloAddress), etag));

    // The condition prevents a removed silo's late heartbeat from leaving an orphaned key.
    public Transaction CreateHeartbeatTransaction(SiloAddress silo, DateTime heartbeatTime) =>
        Transaction.When(RowExistsCondition(silo)).Then(Operation.Put(HeartbeatKey(silo), heartbeatTime, RowJsonContext.Default.DateTime));

    private Compare RowExistsCondition(SiloAddress silo) => Compare.Version(RowKey(silo)).Greater(0);

    private Transaction CreateWriteRowTransaction(MembershipEntry entry, TableVersion version, params Compare[] conditions) =>
        Transaction.When([OrleansStoreAdapter.ETagMatchCondition(VersionKey, version.VersionEtag), .. conditions]).Then(
            Operation.Put(RowKey(entry.SiloAddress), SiloRow.FromEntry(entry), RowJsonContext.Default.SiloRow),
            Operation.Put(VersionKey, version.Version, RowJsonContext.Default.Int32));
}
