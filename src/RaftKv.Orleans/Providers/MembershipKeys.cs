using Orleans;
using Orleans.Runtime;
using RaftKv.Transactions;

namespace RaftKv.Orleans.Providers;

/// <summary>The keys of one Orleans cluster's membership table (docs/format.md), and the transactions that write them.</summary>
internal sealed class MembershipKeys(ProviderStore store, string clusterId)
{
    private readonly string _root = $"{store.Root}members/{KeyParts.Escape(clusterId)}/";

    public KeyRange All => KeyRange.Prefix(_root);

    public string Version => $"{_root}version";

    public string RollCall => $"{_root}roll-call";

    public string RowPrefix => $"{_root}silos/";

    public string Row(SiloAddress silo) => RowPrefix + silo.ToParsableString();

    public string Heartbeat(SiloAddress silo) => $"{_root}heartbeats/{silo.ToParsableString()}";

    // Only silos of release dc9170f0 write this key.
    public string Shutdown(SiloAddress silo) => $"{_root}shutdowns/{silo.ToParsableString()}";

    public Transaction InsertRow(MembershipEntry entry, TableVersion version) =>
        WriteRow(entry, version, Compare.Version(Row(entry.SiloAddress)).Equal(0));

    public Transaction UpdateRow(MembershipEntry entry, string etag, TableVersion version) =>
        WriteRow(entry, version, Exists(entry.SiloAddress), ProviderStore.Matches(Row(entry.SiloAddress), etag));

    // The condition prevents a removed silo's late heartbeat from leaving an orphaned key.
    public Transaction WriteHeartbeat(SiloAddress silo, DateTime time) =>
        Transaction.When(Exists(silo)).Then(Operation.Put(Heartbeat(silo), time, RowJson.Default.DateTime));

    private Compare Exists(SiloAddress silo) => Compare.Version(Row(silo)).Greater(0);

    private Transaction WriteRow(MembershipEntry entry, TableVersion version, params Compare[] conditions) =>
        Transaction.When([ProviderStore.Matches(Version, version.VersionEtag), .. conditions]).Then(
            Operation.Put(Row(entry.SiloAddress), SiloRow.Of(entry), RowJson.Default.SiloRow),
            Operation.Put(Version, version.Version, RowJson.Default.Int32));
}
