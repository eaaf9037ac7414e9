using System.Net;

namespace RaftKv.Etcd.Listening;

/// <summary>One protocol of a <see cref="SharedPort"/>. Kestrel treats each as a separate endpoint.</summary>
internal sealed class SharedEndPoint(SharedPort port, PortProtocol protocol) : EndPoint
{
    public SharedPort Port => port;

    public PortProtocol Protocol => protocol;

    public override string ToString() => port.Address.ToString()!;
}
