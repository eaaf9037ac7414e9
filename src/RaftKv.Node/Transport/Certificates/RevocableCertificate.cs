using System.Security.Cryptography.X509Certificates;

namespace RaftKv.Node.Transport;

/// <summary>A certificate as a revocation list identifies it.</summary>
/// <param name="SerialNumber">The serial number, in hexadecimal.</param>
/// <param name="Issuer">The issuer's name.</param>
/// <param name="IssuerKeyId">The key identifier in the issuer's certificate, in hexadecimal, or null if there is none.</param>
internal sealed record RevocableCertificate(string SerialNumber, string Issuer, string? IssuerKeyId)
{
    private const string SubjectKeyIdentifierOid = "2.5.29.14";

    /// <summary>Describes a chain's certificates. A root is left out, because an authority's list covers only those that it issued.</summary>
    /// <remarks>The last certificate is not always a root: a CA file may hold an intermediate alone.</remarks>
    public static RevocableCertificate[] ListChain(IReadOnlyList<X509Certificate2> chain) =>
    [
        .. chain.SkipLast(chain is [_, .., var last] && last.SubjectName.Name == last.IssuerName.Name ? 1 : 0).Select((certificate, index) =>
            new RevocableCertificate(certificate.SerialNumber, certificate.IssuerName.Name, ReadKeyId(chain.ElementAtOrDefault(index + 1)))),
    ];

    // The extension is an octet string: a tag, a length and the identifier. Its decoder would throw for a malformed one.
    private static string? ReadKeyId(X509Certificate2? issuer) =>
        issuer?.Extensions[SubjectKeyIdentifierOid]?.RawData is [4, < 0x80, .. var keyId] ? Convert.ToHexString(keyId) : null;
}
