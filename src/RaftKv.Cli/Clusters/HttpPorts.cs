using System.Net;
using RaftKv.Node.Transport;

namespace RaftKv.Cli.Clusters;

/// <summary>Reaches members that talk over their application's HTTP port, as they reach each other.</summary>
internal sealed class HttpPorts(string clusterId) : IConnectionProvider
{
    private readonly HttpDialer _dialer = new(clusterId);

    public async ValueTask<MemberConnection> DialAsync(EndPoint address, CancellationToken cancellationToken) =>
        new((await _dialer.DialAsync(address, accepted: null, cancellationToken).ConfigureAwait(false)).Stream);

    public ValueTask<MemberConnection> AcceptAsync(CancellationToken cancellationToken) =>
        throw new NotSupportedException("The tool does not accept connections.");
}
