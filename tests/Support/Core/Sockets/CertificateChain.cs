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
    /// <param name="extensions">Further extensions.</param>
    /// <param name="isSignedWithSha1">Whether its issuer signs it with SHA-1.</param>
    public CertificateChain(
        string name, CertificateChain? issuer = null, bool isAuthority = false, bool isExpired = false, bool onlyServes = false,
        PublicKey? key = null, X509Extension[]? extensions = null, bool isSignedWithSha1 = false)
    {
        Requires.Tls();
        (_key, _issuer) = (ECDsa.Create(ECCurve.NamedCurves.nistP256), issuer);
        CertificateRequest request = new(new X500DistinguishedName($"CN={name}"), key ?? new PublicKey(_key), HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(isAuthority, false, 0, true));
        if (onlyServes)
            request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([new Oid("1.3.6.1.5.5.7.3.1")], false));
        Array.ForEach(extensions ?? [], request.CertificateExtensions.Add);
        SubjectAlternativeNameBuilder names = new();
        names.AddIpAddress(IPAddress.Loopback);
        request.CertificateExtensions.Add(names.Build());
        DateTimeOffset now = DateTimeOffset.UtcNow;
        ECDsa issuerKey = (issuer ?? this)._key;
        X509SignatureGenerator signer = isSignedWithSha1
            ? new CustomSigner(
                "300906072A8648CE3D0401", data => issuerKey.SignData(data, HashAlgorithmName.SHA1, DSASignatureFormat.Rfc3279DerSequence))
            : X509SignatureGenerator.CreateForECDsa(issuerKey);
        Certificate = request.Create(
            issuer?.Certificate.SubjectName ?? request.SubjectName, signer, now.AddDays(-2), now.AddDays(isExpired ? -1 : 2),
            RandomNumberGenerator.GetBytes(8));
    }

    /// <summary>The extended key usage <c>anyExtendedKeyUsage</c> alone.</summary>
    public static X509Extension AnyUsage => new X509EnhancedKeyUsageExtension([new Oid("2.5.29.37.0")], false);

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

    /// <summary>Returns a revocation list of this authority, in DER.</summary>
    public byte[] Revoke(params CertificateChain[] revoked)
    {
        CertificateRevocationListBuilder list = new();
        Array.ForEach(revoked, item => list.AddEntry(item.Certificate));
        return list.Build(WithKey, 1, DateTimeOffset.UtcNow.AddDays(2), HashAlgorithmName.SHA256);
    }
}
