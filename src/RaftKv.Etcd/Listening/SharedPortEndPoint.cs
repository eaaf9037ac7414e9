using System.Net;

namespace RaftKv.Etcd.Listening;

/// <summary>One protocol of a <see cref="SharedPortListener"/>. Kestrel treats each as a separate endpoint.</summary>
internal sealed class SharedPortEndPoint(SharedPortListener port, PortProtocol protocol) : EndPoint
{
    public SharedPortListener Port => port;

    public PortProtocol Protocol => protocol;

    public override string ToString() => port.Address.ToString()!;
}
