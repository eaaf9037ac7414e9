using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace RaftKv;

/// <summary>What TLS for members and TLS for clients have in common.</summary>
internal static class CertificateChecks
{
    /// <summary>Changes whenever the content of one of the files does.</summary>
    /// <remarks>Times and lengths would be those of a link, and Kubernetes renews a secret behind links that stay as they are.</remarks>
    public static string Fingerprint(params IEnumerable<string?> paths) =>
        string.Concat(paths.OfType<string>().Select(path => Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(path)))));

    /// <summary>Reads a certificate with its key, and those that follow it in its file.</summary>
    /// <exception cref="CryptographicException">The files hold something else, or do not fit together.</exception>
    public static (X509Certificate2 Own, X509Certificate2Collection Intermediates) ReadOwn(string certificatePath, string keyPath)
    {
        X509Certificate2Collection chain = [];
        chain.ImportFromPemFile(certificatePath);
        X509Certificate2 own;
        try
        {
            own = X509Certificate2.CreateFromPemFile(certificatePath, keyPath);
        }
        catch (Exception e) when (e is CryptographicException or ArgumentException)
        {
            throw new CryptographicException($"{certificatePath} and {keyPath} are not a certificate and its key: {e.Message}", e);
        }
        // Windows secures no connection with a key that is in memory alone.
        if (OperatingSystem.IsWindows())
        {
            using X509Certificate2 read = own;
            own = X509CertificateLoader.LoadPkcs12(read.Export(X509ContentType.Pkcs12), null);
        }
        return (own, [.. chain.Skip(1)]);
    }

    /// <exception cref="CryptographicException">The file holds none.</exception>
    public static X509Certificate2Collection ReadRoots(string path)
    {
        X509Certificate2Collection roots = [];
        roots.ImportFromPemFile(path);
        return roots.Count > 0 ? roots : throw new CryptographicException($"{path} holds no certificate");
    }

    /// <summary>Trusts these roots and no others, and fetches nothing.</summary>
    public static X509ChainPolicy Trusting(X509Certificate2Collection roots)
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

    /// <summary>Why the other side's certificate is not trusted, in words; null when it is. Its host names are not looked at.</summary>
    public static string? Distrust(X509Certificate? certificate, X509Chain? chain, SslPolicyErrors errors)
    {
        if (errors.HasFlag(SslPolicyErrors.RemoteCertificateNotAvailable) || certificate is not X509Certificate2 shown)
            return "it showed no certificate";
        return errors.HasFlag(SslPolicyErrors.RemoteCertificateChainErrors) ? Describe(shown, chain) : null;
    }

    // A signature that does not hold is that of another root with the same name.
    private static string Describe(X509Certificate2 shown, X509Chain? chain)
    {
        X509ChainStatusFlags found = X509ChainStatusFlags.NoError;
        foreach (X509ChainStatus status in chain?.ChainStatus ?? [])
            found |= status.Status;
        const X509ChainStatusFlags Untrusted = X509ChainStatusFlags.UntrustedRoot | X509ChainStatusFlags.PartialChain
            | X509ChainStatusFlags.NotSignatureValid;
        if ((found & Untrusted) != 0)
            return "its certificate does not lead to a trusted root";
        if (found.HasFlag(X509ChainStatusFlags.NotTimeValid))
        {
            return "its certificate, or one that it leads to, is not valid now; its own is from "
                + $"{shown.NotBefore.ToUniversalTime():u} to {shown.NotAfter.ToUniversalTime():u}";
        }
        return $"its certificate is not good: {found}";
    }
}
