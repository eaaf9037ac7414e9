using RaftKv.Node.Transport;

namespace RaftKv.Etcd;

/// <summary>The files with which clients are served over TLS, as etcd takes them. They are read again when they change.</summary>
public sealed class EtcdTls
{
    /// <summary>The server's certificate in PEM; certificates between it and its root may follow.</summary>
    public required string CertificateFile { get; init; }

    /// <summary>The certificate's private key in PEM, not encrypted.</summary>
    public required string KeyFile { get; init; }

    /// <summary>Who must have signed the certificates of clients, which are then required.</summary>
    /// <value>Default null: clients need none.</value>
    public string? TrustedRootsFile { get; init; }

    /// <summary>Versions of TLS, cipher suites, and further checks of clients' certificates.</summary>
    /// <value>Default <see cref="TlsPolicy.Default"/>.</value>
    public TlsPolicy Policy { get; init; } = TlsPolicy.Default;
}
