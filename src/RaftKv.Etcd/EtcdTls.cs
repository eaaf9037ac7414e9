using RaftKv.Node.Transport;

namespace RaftKv.Etcd;

/// <summary>The TLS files for client connections, in the formats that etcd uses. They are reloaded when they change.</summary>
public sealed class EtcdTls
{
    /// <summary>A PEM file with the server's certificate, optionally followed by its intermediates.</summary>
    public required string CertificateFile { get; init; }

    /// <summary>A PEM file with the certificate's unencrypted private key.</summary>
    public required string KeyFile { get; init; }

    /// <summary>A PEM file with the CA certificates for clients. If it is set, clients must present a certificate.</summary>
    /// <value>Default null: clients need no certificate.</value>
    public string? TrustedRootsFile { get; init; }

    /// <summary>The TLS versions, the cipher suites, and additional checks of client certificates.</summary>
    /// <value>Default <see cref="TlsPolicy.Default"/>.</value>
    public TlsPolicy Policy { get; init; } = TlsPolicy.Default;
}
