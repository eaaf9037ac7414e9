using Orleans.Configuration;
using Orleans.Messaging;
using Orleans.Runtime;

namespace RaftKv.Orleans.Providers;

/// <summary>
/// Gives Orleans clients the gateways of the active silos, provided that these silos use this store (<see cref="SiloPresenceVerifier"/>).
/// </summary>
internal sealed class GatewayListProvider(OrleansStoreAdapter store, GatewayOptions options) : IGatewayListProvider
{
    private readonly MembershipTableSchema _schema = new(store, store.ClusterId);

    // The revision of the roll call. It is reset to 0 once a silo has responded, because the store may later restart at a lower revision.
    private long _heartbeatRequestRevision;

    public TimeSpan MaxStaleness => options.GatewayListRefreshPeriod;

    public bool IsUpdatable => true;

    public Task InitializeGatewayListProvider() => InitializeGatewayListProviderAsync();

    public Task InitializeGatewayListProviderAsync(CancellationToken cancellationToken = default) => store.RetryWhileUnavailableAsync(
        async () =>
            _heartbeatRequestRevision = await new SiloPresenceVerifier(store, _schema, store.MembershipOptions).VerifyAsClientAsync(cancellationToken)
                .ConfigureAwait(false),
        cancellationToken);

    public async Task<IList<Uri>> GetGateways()
    {
        long storeRevision = await store.GetStoreRevisionAsync(_schema.VersionKey).ConfigureAwait(false);
        StoredMembershipTable table = new(_schema, await store.ListAsync(_schema.AllKeys).ConfigureAwait(false));
        if (!table.HasSiloWrittenAfter(_heartbeatRequestRevision))
            return [];
        _heartbeatRequestRevision = 0;
        RestoreRecord restore = await store.GetRestoreAsync().ConfigureAwait(false);
        return
        [
            .. table.Rows.Where(row => !row.PredatesRestore(restore, storeRevision)).Select(static row => row.Entry)
                .Where(static silo => silo is { Status: SiloStatus.Active, ProxyPort: > 0 })
                .Select(static silo => SiloAddress.New(silo.SiloAddress.Endpoint.Address, silo.ProxyPort, silo.SiloAddress.Generation))
                .Select(static gateway => gateway.ToGatewayUri()),
        ];
    }
}
