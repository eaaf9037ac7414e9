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
    private readonly MembershipTableSchema _keys = new(store, store.ClusterId);

    [SuppressMessage("Usage", "CA2213", Justification = "A token source without a timer holds nothing.")]
    private readonly CancellationTokenSource _stopSource = new();
    private Task? _rollCallResponderTask;

    public Task InitializeMembershipTable(bool tryInitTableVersion) => InitializeMembershipTableAsync(tryInitTableVersion);

    // There is nothing to create: a missing version key is version 0.
    public async Task InitializeMembershipTableAsync(bool tryInitTableVersion, CancellationToken cancellationToken = default)
    {
        await store.WaitForQuorumAsync(cancellationToken).ConfigureAwait(false);
        if (localSilo is null || _rollCallResponderTask is not null)
            return;
        SiloPresenceVerifier verifier = new(store, _keys, store.MembershipOptions);
        await store.RetryWhileUnavailableAsync(
            () => verifier.EvictAbsentSilosAsync(localSilo, cancellationToken), cancellationToken).ConfigureAwait(false);
        _rollCallResponderTask = Task.Run(() => verifier.RespondToRollCallsAsync(localSilo, _stopSource.Token), CancellationToken.None);
    }

    public async Task<MembershipTableData> ReadAll()
    {
        StoredMembershipTable table = new(_keys, await store.ListAsync(_keys.AllKeys).ConfigureAwait(false));
        return new MembershipTableData([.. table.Rows.Select(static row => Tuple.Create(row.Entry, row.ETag))], table.Version);
    }

    public async Task<MembershipTableData> ReadRow(SiloAddress key)
    {
        MembershipTableData table = await ReadAll().ConfigureAwait(false);
        return table.TryGet(key) is { } row ? new MembershipTableData(row, table.Version) : new MembershipTableData(table.Version);
    }

    public Task<bool> InsertRow(MembershipEntry entry, TableVersion tableVersion) =>
        WriteRowAsync(entry, _keys.CreateInsertRowTransaction(entry, tableVersion));

    public Task<bool> UpdateRow(MembershipEntry entry, string etag, TableVersion tableVersion) =>
        WriteRowAsync(entry, _keys.CreateUpdateRowTransaction(entry, etag, tableVersion));

    public Task UpdateIAmAlive(MembershipEntry entry) =>
        store.WriteAsync(_keys.CreateHeartbeatTransaction(entry.SiloAddress, entry.IAmAliveTime), _keys.HeartbeatKey(entry.SiloAddress));

    public async Task CleanupDefunctSiloEntries(DateTimeOffset beforeDate)
    {
        foreach ((MembershipEntry entry, string etag) in (await ReadAll().ConfigureAwait(false)).Members)
        {
            DateTime[] updateTimes = [entry.StartTime, entry.IAmAliveTime, .. entry.SuspectTimes!.Select(static vote => vote.Item2)];
            if (entry.Status != SiloStatus.Dead || updateTimes.Max() >= beforeDate.UtcDateTime)
                continue;
            SiloAddress silo = entry.SiloAddress;
            Transaction removal = Transaction.When(OrleansStoreAdapter.ETagMatches(_keys.RowKey(silo), etag))
                .Then(Operation.Delete(_keys.RowKey(silo)), Operation.Delete(_keys.HeartbeatKey(silo)),
                    Operation.Delete(_keys.LegacyShutdownKey(silo)));
            await WriteRowAsync(entry, removal).ConfigureAwait(false);
        }
    }

    public Task DeleteMembershipTableEntries(string clusterId) =>
        store.WriteAsync(
            Transaction.Always(Operation.Delete(new MembershipTableSchema(store, clusterId).AllKeys)), $"the membership table of {clusterId}");

    public void Dispose() => _stopSource.Cancel();

    private async Task<bool> WriteRowAsync(MembershipEntry entry, Transaction write) =>
        (await store.WriteAsync(write, _keys.RowKey(entry.SiloAddress)).ConfigureAwait(false)).Succeeded;
}
