namespace RaftKv.Node.Transport;

/// <summary>
/// The reasons for a refused handshake that the refused side acts on. The numbers are part of the wire format and are never reused.
/// </summary>
internal enum HandshakeRefusalCode : byte
{
    /// <summary>Only the text says why. Unknown codes are treated like this one.</summary>
    Other = 0,

    /// <summary>The connection must begin with TLS.</summary>
    TlsRequired = 1,

    /// <summary>The proof of the shared secret is wrong.</summary>
    WrongSecret = 2,

    /// <summary>The dialer is not, or not yet, a peer of the refusing node.</summary>
    NotAPeer = 3,

    /// <summary>The dialer's member ID is in use by another process.</summary>
    DuplicateMember = 4,

    /// <summary>The refusing node has a cluster that the dialer, which may be empty, does not belong to. The dialer must not bootstrap one.</summary>
    HasCluster = 5,

    /// <summary>The frame has the tag of another cluster name.</summary>
    WrongCluster = 6,

    /// <summary>The frame cannot be decoded.</summary>
    Malformed = 7,

    /// <summary>Something else arrived in place of the proof of the shared secret.</summary>
    SecretMissing = 8,

    /// <summary>The member serves no operators on this port.</summary>
    OperatorsNotServed = 9,

    /// <summary>The member serves no operators, because its cluster has no credentials to check.</summary>
    Unsecured = 10,

    /// <summary>The dialer began with TLS or with the proof of a secret, and the refusing node has no such credentials.</summary>
    CredentialsUnexpected = 11,

    /// <summary>The refusing node requires a certificate, and the other side has none of its own.</summary>
    CertificateMissing = 12,

    /// <summary>One side runs release 0.9 or earlier.</summary>
    UnsupportedRelease = 13,

    /// <summary>The TLS handshake failed. This code and the following ones are determined locally by the dialer.</summary>
    TlsFailed = 128,

    /// <summary>The peer accepted the connection, but did not finish the handshake in time.</summary>
    NoResponse = 129,

    /// <summary>The peer asks for a proof with the unstretched secret, as only unsupported releases do.</summary>
    ProofWithheld = 130,
}
