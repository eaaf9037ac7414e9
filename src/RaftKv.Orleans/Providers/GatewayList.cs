using Orleans.Configuration;
using Orleans.Messaging;
using Orleans.Runtime;

namespace RaftKv.Orleans.Providers;

/// <summary>Gives Orleans clients the gateways of the active silos.</summary>
internal sealed class GatewayList(MembershipTable table, GatewayOptions options) : IGatewayListProvider
{
    public TimeSpan MaxStaleness => options.GatewayListRefreshPeriod;

    public bool IsUpdatable => true;

    public Task InitializeGatewayListProvider() => InitializeGatewayListProviderAsync();

    public Task InitializeGatewayListProviderAsync(CancellationToken cancellationToken = default) =>
        table.InitializeMembershipTableAsync(tryInitTableVersion: false, cancellationToken);

    public async Task<IList<Uri>> GetGateways() =>
    [
        .. (await table.ReadAll().ConfigureAwait(false)).Members.Select(static row => row.Item1)
            .Where(static silo => silo is { Status: SiloStatus.Active, ProxyPort: > 0 })
            .Select(static silo => SiloAddress.New(silo.SiloAddress.Endpoint.Address, silo.ProxyPort, silo.SiloAddress.Generation).ToGatewayUri()),
    ];
}
