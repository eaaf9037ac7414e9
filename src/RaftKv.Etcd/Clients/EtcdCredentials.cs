namespace RaftKv.Etcd.Clients;

/// <summary>A client's credentials and trusted CAs.</summary>
internal sealed record EtcdCredentials
{
    /// <summary>A PEM file with the CA certificates that the server's certificate is verified against.</summary>
    /// <value>Default null, for the system's trust store.</value>
    public string? TrustedRootsFile { get; init; }

    /// <summary>A PEM file with the client's certificate.</summary>
    /// <value>Default null, for no client certificate.</value>
    public string? CertificateFile { get; init; }

    /// <summary>A PEM file with the certificate's private key.</summary>
    public string? KeyFile { get; init; }

    /// <summary>The user name.</summary>
    /// <value>Default null: the client does not log in.</value>
    public string? User { get; init; }

    /// <summary>The user's password.</summary>
    public string Password { get; init; } = "";

    /// <summary>Lists the credentials without the password.</summary>
    public override string ToString() =>
        $"EtcdCredentials {{ TrustedRootsFile = {TrustedRootsFile}, CertificateFile = {CertificateFile}, KeyFile = {KeyFile}, User = {User} }}";
}
