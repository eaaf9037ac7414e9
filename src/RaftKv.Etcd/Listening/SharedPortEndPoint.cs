using System.Net;

namespace RaftKv.Etcd.Listening;

/// <summary>One protocol of a <see cref="SharedPortListener"/>. Kestrel treats each as a separate endpoint.</summary>
internal sealed class SharedPortEndPoint(SharedPortListener listener, ConnectionProtocol protocol) : EndPoint
{
    public SharedPortListener Listener => listener;

    public ConnectionProtocol Protocol => protocol;

    public override string ToString() => listener.Address.ToString()!;
}
