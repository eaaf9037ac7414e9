using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace RaftKv.Node.Tests.Transport;

/// <summary>Source: docs/operating/security.md, "Signatures and usages". Members, the server and the client share this check.</summary>
public sealed class CertificateRuleTests
{
    [Theory]
    [InlineData("MD5", "300D06092A864886F70D0101040500", false, "is signed with MD5")]
    [InlineData("SHA1", "300D06092A864886F70D0101050500", false, "is signed with SHA-1")]
    [InlineData("SHA1", "300D06092A864886F70D01010A3000", true, "is signed with SHA-1")]
    [InlineData("SHA256", null, true, "accepted")]
    public void An_RSA_signature_is_refused_if_its_hash_is_weak(string hash, string? algorithm, bool isPss, string result)
    {
        Requires.Tls();
        using RSA key = RSA.Create(2048);
        RSASignaturePadding padding = isPss ? RSASignaturePadding.Pss : RSASignaturePadding.Pkcs1;
        (DateTimeOffset start, DateTimeOffset end) = (DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(1));
        CertificateRequest request = new("CN=root", key, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, false, 0, true));
        using X509Certificate2 root = request.CreateSelfSigned(start, end);
        X509SignatureGenerator signer = algorithm is null
            ? X509SignatureGenerator.CreateForRSA(key, padding)
            : new CustomSigner(algorithm, data => key.SignData(data, new HashAlgorithmName(hash), padding));
        using ECDsa clientKey = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using X509Certificate2 client =
            new CertificateRequest("CN=client", clientKey, HashAlgorithmName.SHA256).Create(root.SubjectName, signer, start, end, [1]);

        Assert.Contains(result, Verify(client, [], [root]), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("client", false, "is signed with SHA-1")]
    [InlineData("intermediate", false, "is signed with SHA-1")]
    [InlineData("intermediate", true, "accepted")]
    [InlineData("root", false, "accepted")]
    public void A_weak_signature_matters_only_below_the_trusted_certificate(string weak, bool trustsIntermediate, string result)
    {
        CertificateChain root = new("root", isAuthority: true, isSignedWithSha1: weak == "root");
        CertificateChain intermediate = new("intermediate", root, isAuthority: true, isSignedWithSha1: weak == "intermediate");
        CertificateChain client = new("client", intermediate, isSignedWithSha1: weak == "client");

        string actual = Verify(client.Certificate, client.Intermediates, [(trustsIntermediate ? intermediate : root).Certificate]);

        Assert.Contains(result, actual, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("unrestricted", "accepted")]
    [InlineData("for any usage", "accepted")]
    [InlineData("for servers", "NotValidForUsage")]
    [InlineData("not for signing certificates", "its certificate")]
    [InlineData("expired", "is not valid now")]
    public void A_certificate_for_any_usage_is_accepted_unless_its_issuer_is_unfit(string issuerKind, string result)
    {
        CertificateChain root = new("root", isAuthority: true);
        X509Extension[] extensions = issuerKind switch
        {
            "for any usage" => [CertificateChain.AnyUsage],
            "not for signing certificates" => [new X509KeyUsageExtension(X509KeyUsageFlags.DigitalSignature, true)],
            _ => [],
        };
        CertificateChain issuer = new(
            "issuer", root, isAuthority: true, isExpired: issuerKind == "expired", onlyServes: issuerKind == "for servers", extensions: extensions);
        CertificateChain client = new("client", issuer, extensions: [CertificateChain.AnyUsage]);

        Assert.Contains(result, Verify(client.Certificate, client.Intermediates, [root.Certificate]), StringComparison.Ordinal);
    }

    // Builds the chain as SslStream does for a client's certificate.
    private static string Verify(X509Certificate2 client, X509Certificate2Collection intermediates, X509Certificate2Collection trusted)
    {
        using X509Chain chain = new() { ChainPolicy = CertificateUtilities.CreateTrustPolicy(trusted) };
        chain.ChainPolicy.ApplicationPolicy.Add(new Oid("1.3.6.1.5.5.7.3.2"));
        chain.ChainPolicy.ExtraStore.AddRange(intermediates);
        SslPolicyErrors errors = chain.Build(client) ? SslPolicyErrors.None : SslPolicyErrors.RemoteCertificateChainErrors;
        return CertificateUtilities.FindTrustError(client, chain, errors) ?? "accepted";
    }
}
