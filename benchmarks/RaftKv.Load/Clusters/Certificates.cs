using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace RaftKv.Load.Clusters;

/// <summary>An authority and one certificate that it signed for loopback, as files.</summary>
internal sealed class Certificates
{
    private const string ServerUse = "1.3.6.1.5.5.7.3.1";
    private const string ClientUse = "1.3.6.1.5.5.7.3.2";

    private readonly string _authority;
    private readonly string _certificate;
    private readonly string _key;

    public Certificates(string directory)
    {
        (_authority, _certificate, _key) = (Path.Combine(directory, "ca.pem"), Path.Combine(directory, "cert.pem"), Path.Combine(directory, "key"));
        DateTimeOffset now = DateTimeOffset.UtcNow;
        using ECDsa authorityKey = ECDsa.Create(ECCurve.NamedCurves.nistP256), key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        CertificateRequest request = new("CN=load authority", authorityKey, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForCertificateAuthority());
        using X509Certificate2 authority = request.CreateSelfSigned(now.AddDays(-1), now.AddYears(2));

        SubjectAlternativeNameBuilder names = new();
        names.AddIpAddress(IPAddress.Loopback);
        request = new CertificateRequest("CN=member", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(names.Build());
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([new Oid(ServerUse), new Oid(ClientUse)], critical: false));
        using X509Certificate2 certificate = request.Create(authority, now.AddHours(-1), now.AddYears(1), [1]);

        File.WriteAllText(_authority, authority.ExportCertificatePem());
        File.WriteAllText(_certificate, certificate.ExportCertificatePem());
        File.WriteAllText(_key, key.ExportPkcs8PrivateKeyPem());
    }

    /// <summary>The flags of a member that serves its clients with TLS.</summary>
    public string[] ClientFlags => [$"--cert-file={_certificate}", $"--key-file={_key}"];

    /// <summary>The flags for mutual TLS between members.</summary>
    public string[] PeerFlags =>
        [$"--peer-cert-file={_certificate}", $"--peer-key-file={_key}", $"--peer-trusted-ca-file={_authority}", "--peer-client-cert-auth"];

    /// <summary>What a client checks a member by.</summary>
    public X509ChainPolicy Trust() => new()
    {
        TrustMode = X509ChainTrustMode.CustomRootTrust,
        CustomTrustStore = { X509CertificateLoader.LoadCertificateFromFile(_authority) },
        RevocationMode = X509RevocationMode.NoCheck,
    };
}
