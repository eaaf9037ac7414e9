using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace RaftKv.Tests.Support;

/// <summary>A certificate with its key and its issuer, for chains with intermediates. Each is issued for the loopback address.</summary>
internal sealed class CertificateChain
{
    private readonly ECDsa _key;
    private readonly CertificateChain? _issuer;

    /// <param name="name">Its common name.</param>
    /// <param name="issuer">The issuer, or null for a self-signed certificate.</param>
    /// <param name="isAuthority">Whether it may sign others.</param>
    /// <param name="isExpired">Whether it has expired.</param>
    /// <param name="onlyServes">Whether it is valid only for server authentication.</param>
    /// <param name="key">A public key to use instead of its own.</param>
    public CertificateChain(
        string name, CertificateChain? issuer = null, bool isAuthority = false, bool isExpired = false, bool onlyServes = false,
        PublicKey? key = null)
    {
        Requires.Tls();
        (_key, _issuer) = (ECDsa.Create(ECCurve.NamedCurves.nistP256), issuer);
        CertificateRequest request = new(new X500DistinguishedName($"CN={name}"), key ?? new PublicKey(_key), HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(isAuthority, false, 0, true));
        if (onlyServes)
            request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([new Oid("1.3.6.1.5.5.7.3.1")], false));
        SubjectAlternativeNameBuilder names = new();
        names.AddIpAddress(IPAddress.Loopback);
        request.CertificateExtensions.Add(names.Build());
        DateTimeOffset now = DateTimeOffset.UtcNow;
        Certificate = request.Create(
            issuer?.Certificate.SubjectName ?? request.SubjectName, X509SignatureGenerator.CreateForECDsa((issuer ?? this)._key), now.AddDays(-2),
            now.AddDays(isExpired ? -1 : 2), RandomNumberGenerator.GetBytes(8));
    }

    /// <summary>Without its key.</summary>
    public X509Certificate2 Certificate { get; }

    public X509Certificate2 WithKey => Certificate.CopyWithPrivateKey(_key);

    /// <summary>Its issuers, without the root.</summary>
    public X509Certificate2Collection Intermediates => _issuer?._issuer is null ? [] : [_issuer.Certificate, .. _issuer.Intermediates];

    /// <summary>Writes <c>path.crt</c> and <c>path.key</c>; returns the path.</summary>
    public string Write(string path, bool withIntermediates = false)
    {
        X509Certificate2Collection all = withIntermediates ? [Certificate, .. Intermediates] : [Certificate];
        File.WriteAllText($"{path}.crt", all.ExportCertificatePems());
        File.WriteAllText($"{path}.key", _key.ExportPkcs8PrivateKeyPem());
        return path;
    }
}
