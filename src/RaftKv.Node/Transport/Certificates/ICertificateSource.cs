namespace RaftKv.Node.Transport;

/// <summary>
/// Gives the certificates for connections between members. Asked for each connection, so that new ones come into use without a
/// restart; connections that are open stay open. May be called from several threads at a time.
/// </summary>
public interface ICertificateSource
{
    /// <summary>The certificates to use now. Must be quick: a connection waits for it.</summary>
    /// <remarks>An exception refuses the connection, with its message in the log.</remarks>
    TransportCertificates Current();

    /// <summary>The same for connections that this member opens, where those have a certificate of their own.</summary>
    TransportCertificates CurrentForDialing() => Current();

    /// <summary>What connections must meet besides.</summary>
    TlsPolicy Policy => TlsPolicy.Default;

    /// <summary>Whether any certificate is taken, whoever signed it. Connections are then encrypted, but anybody can pose as a member.</summary>
    bool TrustsAnybody => false;
}
