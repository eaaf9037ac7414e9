using System.Runtime.CompilerServices;
using System.Runtime.Versioning;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace RaftKv;

/// <summary>
/// Makes private keys usable for TLS. Windows performs the handshake in another process, which cannot see a key that exists only in memory. Such a
/// key is imported into a key file, which is deleted when the certificate is collected or the process exits normally.
/// </summary>
internal static class TlsKeyImporter
{
    // A source is asked for its certificate at every connection. Its key is imported only once.
    private static readonly ConditionalWeakTable<X509Certificate2, X509Certificate2> _importedCopyByOriginal = [];

    // Finalizers do not run at exit, so the key files of certificates that are still alive are deleted from here.
    private static readonly Lazy<ConditionalWeakTable<X509Certificate2, object?>> _certificatesToDisposeOnExit = new(CreateExitCleanupTable);

    /// <summary>The certificate itself if TLS can use its key, otherwise a copy. The caller must not dispose of the copy.</summary>
    /// <exception cref="CryptographicException">The key cannot be exported, or no key store accepts it.</exception>
    public static X509Certificate2 EnsureUsable(X509Certificate2 certificate)
    {
        if (!OperatingSystem.IsWindows() || !HasEphemeralKey(certificate))
            return certificate;
        return _importedCopyByOriginal.GetValue(certificate, static original => ImportIntoKeyStore(original, LoadPkcs12));
    }

    /// <summary>Imports into the user's key store, or the machine's if no user profile is loaded, as on App Service and in some IIS pools.</summary>
    internal static X509Certificate2 ImportIntoKeyStore(X509Certificate2 certificate, Func<byte[], X509KeyStorageFlags, X509Certificate2> load)
    {
        byte[] pkcs12Bytes = certificate.Export(X509ContentType.Pkcs12);
        try
        {
            return load(pkcs12Bytes, X509KeyStorageFlags.UserKeySet);
        }
        catch (CryptographicException userStoreError)
        {
            try
            {
                return load(pkcs12Bytes, X509KeyStorageFlags.MachineKeySet);
            }
            catch (CryptographicException machineStoreError)
            {
                throw new CryptographicException(
                    $"Windows cannot import the key of {certificate.Subject} into the user's key store ({userStoreError.Message}) or the machine's "
                    + $"({machineStoreError.Message}). Load the user profile: WEBSITE_LOAD_USER_PROFILE=1 on App Service, "
                    + "or \"Load User Profile\" in IIS.",
                    machineStoreError);
            }
        }
        finally
        {
            CryptographicOperations.ZeroMemory(pkcs12Bytes);
        }
    }

    private static X509Certificate2 LoadPkcs12(byte[] pkcs12Bytes, X509KeyStorageFlags storageFlags)
    {
        X509Certificate2 copy = X509CertificateLoader.LoadPkcs12(pkcs12Bytes, null, storageFlags);
        _certificatesToDisposeOnExit.Value.Add(copy, null);
        return copy;
    }

    [SupportedOSPlatform("windows")]
    private static bool HasEphemeralKey(X509Certificate2 certificate)
    {
        using AsymmetricAlgorithm? key = (AsymmetricAlgorithm?)certificate.GetRSAPrivateKey() ?? certificate.GetECDsaPrivateKey();
        return key is RSACng { Key.IsEphemeral: true } or ECDsaCng { Key.IsEphemeral: true };
    }

    private static ConditionalWeakTable<X509Certificate2, object?> CreateExitCleanupTable()
    {
        ConditionalWeakTable<X509Certificate2, object?> certificates = [];
        AppDomain.CurrentDomain.ProcessExit += (_, _) =>
        {
            foreach ((X509Certificate2 certificate, _) in certificates)
                certificate.Dispose();
        };
        return certificates;
    }
}
