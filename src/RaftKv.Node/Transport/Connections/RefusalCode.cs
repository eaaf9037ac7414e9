namespace RaftKv.Node.Transport;

/// <summary>Why a handshake was refused, as far as the refused side acts on it. The numbers are the wire's and are never reused.</summary>
internal enum RefusalCode : byte
{
    /// <summary>Only the text says why. Unknown codes are treated like this one.</summary>
    Other = 0,

    /// <summary>The connection must begin with TLS.</summary>
    TlsRequired = 1,

    /// <summary>The proof of the shared secret is wrong.</summary>
    WrongSecret = 2,

    /// <summary>The dialer is not, or not yet, a peer of the refusing node.</summary>
    NotAPeer = 3,

    /// <summary>Another process is the member whose number the dialer uses.</summary>
    DuplicateMember = 4,

    /// <summary>The refusing node has a cluster that the dialer, which may be empty, does not belong to. The dialer must not bootstrap one.</summary>
    HasCluster = 5,
}
