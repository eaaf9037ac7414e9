using System.Net.Security;
using System.Security.Authentication;

namespace RaftKv.Node.Transport;

/// <summary>What a TLS connection must meet, beyond a valid certificate of a trusted root.</summary>
public sealed class TlsPolicy
{
    /// <summary>Nothing more.</summary>
    public static TlsPolicy Default { get; } = new();

    /// <summary>The versions of TLS that may be used.</summary>
    /// <value>Default <see cref="SslProtocols.None"/>: 1.2 and 1.3 between members, and the system's choice for clients.</value>
    public SslProtocols Protocols { get; init; }

    /// <summary>The cipher suites that may be used. Windows cannot set them for a single program.</summary>
    /// <value>Default null: the system's choice.</value>
    public CipherSuitesPolicy? CipherSuites { get; init; }

    /// <summary>Returns why a trusted certificate is refused all the same, for the log, or null. The connection waits for it.</summary>
    /// <value>Default null: none is refused.</value>
    public Func<TlsPeer, string?>? Refuses { get; init; }
}
