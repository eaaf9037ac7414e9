using System.Net;
using RaftKv.Node.Transport;

namespace RaftKv.Cli.Clusters;

/// <summary>Connects to members whose peer traffic uses their application's HTTP port.</summary>
internal sealed class HttpPortConnectionProvider(string clusterId) : IConnectionProvider
{
    private readonly HttpTunnelDialer _dialer = new(clusterId);

    public async ValueTask<MemberConnection> DialAsync(EndPoint address, CancellationToken cancellationToken) =>
        new((await _dialer.DialAsync(address, onAccepted: null, cancellationToken).ConfigureAwait(false)).Stream);

    public ValueTask<MemberConnection> AcceptAsync(CancellationToken cancellationToken) =>
        throw new NotSupportedException("The tool does not accept connections.");
}
