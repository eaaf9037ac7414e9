using System.Net;
using System.Security.Cryptography.X509Certificates;

namespace RaftKv.Node.Transport;

/// <summary>The other side of a TLS connection. Valid only while <see cref="TlsPolicy.Refuses"/> runs.</summary>
/// <param name="chain">The peer's certificate chain, up to the root.</param>
/// <param name="address">The address that was dialed, or from which the connection came.</param>
/// <param name="wasDialed">Whether this side opened the connection.</param>
public sealed class TlsPeer(X509Chain chain, EndPoint? address, bool wasDialed)
{
    /// <summary>The peer's certificate chain, up to the root.</summary>
    public IReadOnlyList<X509Certificate2> Certificates { get; } = [.. chain.ChainElements.Select(element => element.Certificate)];

    /// <summary>The address that was dialed, or from which the connection came.</summary>
    public EndPoint? Address => address;

    /// <summary>Whether this side opened the connection.</summary>
    public bool WasDialed => wasDialed;
}
