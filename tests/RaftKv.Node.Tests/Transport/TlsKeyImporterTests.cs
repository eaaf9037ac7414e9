using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace RaftKv.Node.Tests.Transport;

/// <summary>Windows needs a TLS key in a key store, and a process without a user profile has no store of its own.</summary>
public sealed class TlsKeyImporterTests : IDisposable
{
    private readonly RSA _key = RSA.Create(2048);
    private readonly X509Certificate2 _certificate;

    public TlsKeyImporterTests()
    {
        Requires.NoWine("Wine cannot attach an in-memory key to a certificate.");
        _certificate = new CertificateRequest("CN=member", _key, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1)
            .CreateSelfSigned(DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch.AddYears(100));
    }

    [Fact]
    public void A_key_is_imported_once_however_many_connections_use_it()
    {
        X509Certificate2 usable = TlsKeyImporter.EnsureUsable(_certificate);

        Assert.Same(usable, TlsKeyImporter.EnsureUsable(_certificate));
        Assert.Equal((_certificate.Thumbprint, true), (usable.Thumbprint, usable.HasPrivateKey));
    }

    [Long]
    [Fact]
    public void Without_a_user_profile_the_key_goes_into_the_store_of_the_machine()
    {
        List<X509KeyStorageFlags> tried = [];

        TlsKeyImporter.ImportIntoKeyStore(_certificate, (_, store) =>
        {
            tried.Add(store);
            return store == X509KeyStorageFlags.MachineKeySet ? _certificate : throw new CryptographicException("No profile.");
        });

        Assert.Equal([X509KeyStorageFlags.UserKeySet, X509KeyStorageFlags.MachineKeySet], tried);
    }

    [Fact]
    public void If_no_store_accepts_the_key_the_error_says_how_to_load_the_profile()
    {
        CryptographicException error = Assert.Throws<CryptographicException>(
            () => TlsKeyImporter.ImportIntoKeyStore(_certificate, (_, store) => throw new CryptographicException($"Not in {store}.")));

        Assert.Contains("Not in UserKeySet.", error.Message, StringComparison.Ordinal);
        Assert.Contains("WEBSITE_LOAD_USER_PROFILE", error.Message, StringComparison.Ordinal);
    }

    public void Dispose()
    {
        _certificate.Dispose();
        _key.Dispose();
    }
}
