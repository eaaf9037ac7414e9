using System.Diagnostics.CodeAnalysis;
using Orleans;
using Orleans.Runtime;
using RaftKv.Transactions;

namespace RaftKv.Orleans.Providers;

/// <summary>
/// The membership table of one Orleans cluster. A heartbeat has its own key, so it changes no ETag, and an update of the row cannot undo it.
/// </summary>
/// <param name="store">The store.</param>
/// <param name="localSilo">The local silo. Null if the table is used without a silo, such as by a tool.</param>
internal sealed class MembershipTable(OrleansStoreAdapter store, SiloAddress? localSilo) : IMembershipTable, IDisposable
{
    private readonly MembershipTableSchema _schema = new(store, store.ClusterId);

    [SuppressMessage("Usage", "CA2213", Justification = "A token source without a timer holds nothing.")]
    private readonly CancellationTokenSource _stopSource = new();
    private Task? _heartbeatResponderTask;

    public Task InitializeMembershipTable(bool tryInitTableVersion) => InitializeMembershipTableAsync(tryInitTableVersion);

    // There is nothing to create: a missing version key is version 0.
    public async Task InitializeMembershipTableAsync(bool tryInitTableVersion, CancellationToken cancellationToken = default)
    {
        await store.WaitForQuorumAsync(cancellationToken).ConfigureAwait(false);
        if (localSilo is null || _heartbeatResponderTask is not null)
            return;
        SiloPresenceVerifier verifier = new(store, _schema, store.MembershipOptions);
        await store.RetryWhileUnavailableAsync(
            () => verifier.EvictAbsentSilosAsync(localSilo, cancellationToken), cancellationToken).ConfigureAwait(false);
        _heartbeatResponderTask = Task.Run(() => verifier.ServeHeartbeatRequestsAsync(localSilo, _stopSource.Token), CancellationToken.None);
    }

    public async Task<MembershipTableData> ReadAll()
    {
        StoredMembershipTable table = new(_schema, await store.ListAsync(_schema.AllKeys).ConfigureAwait(false));
        return new MembershipTableData([.. table.Rows.Select(static row => Tuple.Create(row.Entry, row.ETag))], table.Version);
    }

    public async Task<MembershipTableData> ReadRow(SiloAddress key)
    {
        MembershipTableData table = await ReadAll().ConfigureAwait(false);
        return table.TryGet(key) is { } row ? new MembershipTableData(row, table.Version) : new MembershipTableData(table.Version);
    }

    public Task<bool> InsertRow(MembershipEntry entry, TableVersion tableVersion) =>
        WriteRowAsync(entry, _schema.CreateInsertRowTransaction(entry, tableVersion));

    public Task<bool> UpdateRow(MembershipEntry entry, string etag, TableVersion tableVersion) =>
        WriteRowAsync(entry, _schema.CreateUpdateRowTransaction(entry, etag, tableVersion));

    public Task UpdateIAmAlive(MembershipEntry entry) =>
        store.WriteAsync(_schema.CreateHeartbeatTransaction(entry.SiloAddress, entry.IAmAliveTime), _schema.HeartbeatKey(entry.SiloAddress));

    public async Task CleanupDefunctSiloEntries(DateTimeOffset beforeDate)
    {
        foreach ((MembershipEntry entry, string etag) in (await ReadAll().ConfigureAwait(false)).Members)
        {
            DateTime[] updateTimes = [entry.StartTime, entry.IAmAliveTime, .. entry.SuspectTimes!.Select(static vote => vote.Item2)];
            if (entry.Status != SiloStatus.Dead || updateTimes.Max() >= beforeDate.UtcDateTime)
                continue;
            SiloAddress silo = entry.SiloAddress;
            Transaction removal = Transaction.When(OrleansStoreAdapter.ETagMatchCondition(_schema.RowKey(silo), etag))
                .Then(Operation.Delete(_schema.RowKey(silo)), Operation.Delete(_schema.HeartbeatKey(silo)),
                    Operation.Delete(_schema.LegacyShutdownKey(silo)));
            await WriteRowAsync(entry, removal).ConfigureAwait(false);
        }
    }

    public Task DeleteMembershipTableEntries(string clusterId) =>
        store.WriteAsync(
            Transaction.Always(Operation.Delete(new MembershipTableSchema(store, clusterId).AllKeys)), $"the membership table of {clusterId}");

    public void Dispose() => _stopSource.Cancel();

    private async Task<bool> WriteRowAsync(MembershipEntry entry, Transaction transaction) =>
        (await store.WriteAsync(transaction, _schema.RowKey(entry.SiloAddress)).ConfigureAwait(false)).Succeeded;
}
