using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace RaftKv;

/// <summary>Certificate handling that is shared by TLS between members and TLS for clients.</summary>
internal static class CertificateUtilities
{
    private const string AnyUsageOid = "2.5.29.37.0";

    private static readonly Dictionary<string, string> _unsupportedKeyAlgorithms = new() { ["1.3.101.112"] = "Ed25519", ["1.3.101.113"] = "Ed448" };

    /// <summary>Returns a hash that changes whenever the content of one of the files changes.</summary>
    /// <remarks>
    /// Timestamps and sizes are not used, because Kubernetes renews a secret behind symbolic links whose own timestamps and sizes do not change.
    /// </remarks>
    public static string HashFiles(params IEnumerable<string?> paths) =>
        string.Concat(paths.OfType<string>().Select(path => Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(path)))));

    /// <summary>Describes a certificate and the trusted authorities, for the event of a reload.</summary>
    public static string DescribeCertificateAndRoots(X509Certificate2 certificate, X509Certificate2Collection? roots) =>
        $"{certificate.Subject} is valid until {certificate.NotAfter.ToUniversalTime():u}"
        + (roots is null ? "" : $"; trusted: {string.Join("; ", roots.Select(static root => $"{root.Subject} ({root.Thumbprint})"))}");

    /// <summary>Reads a certificate, its key, and the intermediates that follow it in its file.</summary>
    /// <exception cref="CryptographicException">The files are not a certificate and its key.</exception>
    public static (X509Certificate2 Own, X509Certificate2Collection Intermediates) ReadCertificateWithKey(string certificatePath, string keyPath)
    {
        X509Certificate2Collection chain = [];
        chain.ImportFromPemFile(certificatePath);
        if (chain.Count > 0 && _unsupportedKeyAlgorithms.TryGetValue(chain[0].PublicKey.Oid.Value ?? "", out string? keyAlgorithm))
        {
            throw new CryptographicException(
                $"{certificatePath} has an {keyAlgorithm} key, which .NET does not support for TLS; "
                    + "reissue the certificate with an ECDSA or RSA key");
        }
        try
        {
            return (TlsKeyImporter.EnsureUsable(X509Certificate2.CreateFromPemFile(certificatePath, keyPath)), [.. chain.Skip(1)]);
        }
        catch (Exception e) when (e is CryptographicException or ArgumentException)
        {
            throw new CryptographicException($"{certificatePath} and {keyPath} are not a certificate and its key: {e.Message}", e);
        }
    }

    /// <summary>
    /// Creates the TLS options for a client of the etcd API. The client also sends its intermediates, so the server needs only the root.
    /// </summary>
    /// <param name="trustedRootsPath">The certificates that the server's must chain to, or null for the system's roots.</param>
    /// <param name="certificatePath">The client's certificate, or null for none.</param>
    /// <param name="keyPath">The certificate's key, or null if it is in the same file.</param>
    /// <inheritdoc cref="ReadCertificateWithKey"/>
    public static SslClientAuthenticationOptions CreateClientTlsOptions(string? trustedRootsPath, string? certificatePath, string? keyPath)
    {
        SslClientAuthenticationOptions tlsOptions = new();
        if (certificatePath is not null)
        {
            (X509Certificate2 certificate, X509Certificate2Collection intermediates) = ReadCertificateWithKey(
                certificatePath, keyPath ?? certificatePath);
            tlsOptions.ClientCertificateContext = SslStreamCertificateContext.Create(certificate, intermediates, offline: true);
        }
        if (trustedRootsPath is null)
            return tlsOptions;
        tlsOptions.CertificateChainPolicy = CreateTrustPolicy(ReadRootCertificates(trustedRootsPath));
        // A server that omits its intermediates may provide a URL for them in its certificate.
        tlsOptions.CertificateChainPolicy.DisableCertificateDownloads = false;
        tlsOptions.RemoteCertificateValidationCallback = static (_, peerCertificate, chain, errors) =>
        {
            string? reason = FindTrustError(peerCertificate, chain, errors)
                ?? (errors.HasFlag(SslPolicyErrors.RemoteCertificateNameMismatch) ? "its certificate is for other host names" : null);
            return reason is null ? true : throw new AuthenticationException($"The server is not trusted: {reason}.");
        };
        return tlsOptions;
    }

    /// <exception cref="CryptographicException">The file contains no certificate.</exception>
    public static X509Certificate2Collection ReadRootCertificates(string path)
    {
        X509Certificate2Collection roots = [];
        roots.ImportFromPemFile(path);
        return roots.Count > 0 ? roots : throw new CryptographicException($"{path} holds no certificate");
    }

    /// <summary>
    /// Creates a policy that trusts only these certificates and downloads nothing. An intermediate among them is trusted only if the chain is checked
    /// by <see cref="FindTrustError"/>.
    /// </summary>
    public static X509ChainPolicy CreateTrustPolicy(X509Certificate2Collection roots)
    {
        X509ChainPolicy policy = new()
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
            DisableCertificateDownloads = true,
        };
        policy.CustomTrustStore.AddRange(roots);
        return policy;
    }

    /// <summary>Returns why the peer's certificate is not trusted, or null if it is. Host names are not checked.</summary>
    public static string? FindTrustError(X509Certificate? certificate, X509Chain? chain, SslPolicyErrors errors)
    {
        if (errors.HasFlag(SslPolicyErrors.RemoteCertificateNotAvailable) || certificate is not X509Certificate2 peerCertificate)
            return "it presented no certificate";
        if (chain is null)
            return DescribeChainErrors(peerCertificate, chain, X509ChainStatusFlags.PartialChain);
        X509ChainStatusFlags flags =
            errors.HasFlag(SslPolicyErrors.RemoteCertificateChainErrors) ? GetChainErrors(chain) : X509ChainStatusFlags.NoError;
        if (flags == X509ChainStatusFlags.NotValidForUsage && AllowsRequiredUsage(chain))
            flags = GetChainErrorsWithoutRequiredUsage(chain);
        return flags == X509ChainStatusFlags.NoError ? FindWeakSignatureError(chain) : DescribeChainErrors(peerCertificate, chain, flags);
    }

    // Returns the index of the first trusted certificate, or -1.
    private static int FindTrustAnchor(X509Chain chain) => chain.ChainElements.ToList().FindIndex(element =>
        chain.ChainPolicy.CustomTrustStore.Any(trusted => trusted.RawDataMemory.Span.SequenceEqual(element.Certificate.RawDataMemory.Span)));

    // .NET trusts a chain only if it ends in a root, but users also configure an intermediate CA as trusted. Errors above the trusted certificate are
    // ignored.
    private static X509ChainStatusFlags GetChainErrors(X509Chain chain)
    {
        const X509ChainStatusFlags MissingRootFlags = X509ChainStatusFlags.PartialChain | X509ChainStatusFlags.UntrustedRoot;
        int trustedCount = FindTrustAnchor(chain) + 1;
        if (trustedCount == 0)
            return X509ChainStatusFlags.PartialChain;
        X509ChainStatusFlags errors = CombineFlags(chain.ChainElements.Take(trustedCount).SelectMany(static item => item.ChainElementStatus));
        X509ChainStatusFlags errorsAbove = CombineFlags(chain.ChainElements.Skip(trustedCount).SelectMany(static item => item.ChainElementStatus));
        // Also include the errors that are reported only for the chain as a whole.
        return (errors | (CombineFlags(chain.ChainStatus) & ~errorsAbove)) & ~MissingRootFlags;
    }

    // As in Go, anyExtendedKeyUsage stands for every usage (RFC 5280, section 4.2.1.12). .NET does not accept it.
    private static bool AllowsRequiredUsage(X509Chain chain) => chain.ChainPolicy.ApplicationPolicy is [var requiredUsage]
        && chain.ChainElements.Take(FindTrustAnchor(chain) + 1)
            .SelectMany(static element => element.Certificate.Extensions.OfType<X509EnhancedKeyUsageExtension>())
            .All(extension => extension.EnhancedKeyUsages.Cast<Oid>().Any(usage => usage.Value == requiredUsage.Value || usage.Value == AnyUsageOid));

    // NotValidForUsage also reports an issuer whose key may not sign certificates, so the flag cannot just be cleared.
    private static X509ChainStatusFlags GetChainErrorsWithoutRequiredUsage(X509Chain chain)
    {
        using X509Chain rebuilt = new() { ChainPolicy = CreateTrustPolicy(chain.ChainPolicy.CustomTrustStore) };
        rebuilt.ChainPolicy.ExtraStore.AddRange(chain.ChainElements.Select(static element => element.Certificate).ToArray());
        rebuilt.Build(chain.ChainElements[0].Certificate);
        // The dates were checked with the first chain, by its owner's clock.
        return GetChainErrors(rebuilt) & ~X509ChainStatusFlags.NotTimeValid;
    }

    // The trusted certificate's own signature does not matter, because it is trusted for being in the CA file.
    private static string? FindWeakSignatureError(X509Chain chain) => chain.ChainElements.Take(FindTrustAnchor(chain))
        .Select(static element => WeakSignatureDetector.FindWeakHash(element.Certificate)).OfType<string>()
        .Select(static hash => $"its certificate, or one in its chain, is signed with {hash}, which can be forged; reissue it with SHA-256")
        .FirstOrDefault();

    private static X509ChainStatusFlags CombineFlags(IEnumerable<X509ChainStatus> statuses) =>
        statuses.Aggregate(X509ChainStatusFlags.NoError, static (all, status) => all | status.Status);

    // An invalid signature means that another root with the same name has issued the certificate.
    private static string DescribeChainErrors(X509Certificate2 peerCertificate, X509Chain? chain, X509ChainStatusFlags flags)
    {
        const X509ChainStatusFlags UntrustedFlags = X509ChainStatusFlags.UntrustedRoot | X509ChainStatusFlags.PartialChain
            | X509ChainStatusFlags.NotSignatureValid;
        if ((flags & UntrustedFlags) != 0)
            return "its certificate does not lead to a trusted root";
        if (flags.HasFlag(X509ChainStatusFlags.NotTimeValid))
        {
            return "its certificate, or one in its chain, is not valid now; "
                + $"its own is valid from {peerCertificate.NotBefore.ToUniversalTime():u} to {peerCertificate.NotAfter.ToUniversalTime():u}";
        }
        if (flags.HasFlag(X509ChainStatusFlags.NotValidForUsage) && chain?.ChainPolicy.ApplicationPolicy is [var requiredUsage])
        {
            const string ClientAuthOid = "1.3.6.1.5.5.7.3.2";
            string usage = requiredUsage.Value == ClientAuthOid ? "clientAuth" : "serverAuth";
            return $"its certificate is invalid: {flags}; it and its issuers must allow the extended key usage {usage}";
        }
        return $"its certificate is invalid: {flags}";
    }
}
