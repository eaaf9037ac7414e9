using System.Net;
using System.Net.Sockets;

namespace RaftKv.Etcd.Listening;

/// <summary>
/// Marks the connections of a listener that other machines can reach. The caller's address cannot tell that, because a sidecar forwards remote
/// clients from loopback.
/// </summary>
internal sealed class PublicListenerFeature
{
    /// <summary>Returns the feature for a listener, or null if its address is loopback or a Unix socket.</summary>
    public static PublicListenerFeature? For(EndPoint address) =>
        address is UnixDomainSocketEndPoint || (address is IPEndPoint { Address: var ip } && IPAddress.IsLoopback(ip)) ? null : new();
}
