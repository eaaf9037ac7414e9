using System.Collections.Concurrent;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace RaftKv.Tests.Support;

/// <summary>Certificates as kubeadm makes them for etcd: one root, and one for server, peer and client, none with a name of RaftKv's.</summary>
internal sealed class CertificateFolder : IDisposable
{
    private static readonly OidCollection BothSides = [new Oid("1.3.6.1.5.5.7.3.1"), new Oid("1.3.6.1.5.5.7.3.2")];

    // Generating an RSA key is slow, so the nth certificates of all folders share one. A root's key is reused only after its folder is gone.
    private static readonly ConcurrentDictionary<int, string> Keys = [];
    private static readonly ConcurrentQueue<string> UnusedRootKeys = [];

    private readonly string _rootKey = UnusedRootKeys.TryDequeue(out string? key) ? key : NewKey();
    private readonly TemporaryFolder _folder;
    private readonly X509Certificate2 _root;
    private int _issued;

    public CertificateFolder(string authority = "etcd-ca")
    {
        Requires.Tls();
        _folder = new();
        using RSA rootKey = RSA.Create();
        rootKey.ImportFromPem(_rootKey);
        CertificateRequest request = new($"CN={authority}", rootKey, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, false, 0, true));
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, false));
        _root = request.CreateSelfSigned(Start, End);
        File.WriteAllText(this["ca.crt"], _root.ExportCertificatePem());
        foreach (string name in (string[])["server", "peer", "client"])
            Issue(name);
    }

    private static DateTimeOffset Start => DateTimeOffset.UtcNow.AddDays(-1);

    private static DateTimeOffset End => DateTimeOffset.UtcNow.AddDays(30);

    /// <summary>Where the files are.</summary>
    public string Path => _folder.Path;

    /// <summary>The flags of a server that uses them, and whose clients must show one.</summary>
    public string[] ServerFlags =>
    [
        $"--cert-file={this["server.crt"]}", $"--key-file={this["server.key"]}", $"--trusted-ca-file={this["ca.crt"]}",
        $"--peer-cert-file={this["peer.crt"]}", $"--peer-key-file={this["peer.key"]}", $"--peer-trusted-ca-file={this["ca.crt"]}",
        "--client-cert-auth", "--peer-client-cert-auth",
    ];

    /// <summary>The path of one of the files.</summary>
    public string this[string file] => System.IO.Path.Combine(_folder.Path, file);

    public void Dispose()
    {
        _root.Dispose();
        _folder.Dispose();
        UnusedRootKeys.Enqueue(_rootKey);
    }

    /// <summary>One of the certificates, with its key. Windows can use the key for TLS only after an import.</summary>
    public X509Certificate2 Load(string name)
    {
        using X509Certificate2 inMemory = X509Certificate2.CreateFromPemFile(this[$"{name}.crt"], this[$"{name}.key"]);
        return X509CertificateLoader.LoadPkcs12(inMemory.Export(X509ContentType.Pkcs12), null, X509KeyStorageFlags.Exportable);
    }

    /// <summary>Writes the list <c>revoked.crl</c> anew.</summary>
    public void Revoke(bool asPem, params string[] names)
    {
        CertificateRevocationListBuilder list = new();
        foreach (string name in names)
        {
            using X509Certificate2 certificate = Load(name);
            list.AddEntry(certificate);
        }
        byte[] bytes = list.Build(_root, 1, End, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1);
        File.WriteAllBytes(this["revoked.crl"], asPem ? PemEncoding.WriteUtf8("X509 CRL"u8, bytes) : bytes);
    }

    /// <summary>Writes <c>name.crt</c> and <c>name.key</c>; by default for this machine, and for servers and clients.</summary>
    /// <remarks>The default subject has the name as its common name. All certificates with another subject share one key.</remarks>
    public void Issue(
        string name, string? host = null, bool isExpired = false, bool onlyServes = false, DateTimeOffset? end = null,
        X500DistinguishedName? subject = null, string[]? uris = null, byte[]? serial = null, bool namesIssuerKey = false)
    {
        using RSA key = RSA.Create();
        key.ImportFromPem(Keys.GetOrAdd(subject is null ? _issued++ : 0, static _ => NewKey()));
        CertificateRequest request = new(subject ?? new($"CN={name}"), key, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1);
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension(onlyServes ? [BothSides[0]] : BothSides, false));
        if (namesIssuerKey)
            request.CertificateExtensions.Add(X509AuthorityKeyIdentifierExtension.CreateFromCertificate(_root, true, false));
        SubjectAlternativeNameBuilder names = new();
        foreach (string named in host is null ? ["localhost", "127.0.0.1"] : new[] { host })
        {
            if (IPAddress.TryParse(named, out IPAddress? address))
                names.AddIpAddress(address);
            else if (named.Contains('@', StringComparison.Ordinal))
                names.AddEmailAddress(named);
            else
                names.AddDnsName(named);
        }
        foreach (string uri in uris ?? [])
            names.AddUri(new Uri(uri));
        request.CertificateExtensions.Add(names.Build());
        using X509Certificate2 certificate = request.Create(
            _root, Start.AddHours(1), isExpired ? Start.AddHours(2) : end ?? End.AddDays(-1), serial ?? RandomNumberGenerator.GetBytes(8));
        File.WriteAllText(this[$"{name}.crt"], certificate.ExportCertificatePem());
        File.WriteAllText(this[$"{name}.key"], key.ExportRSAPrivateKeyPem());
    }

    private static string NewKey()
    {
        using RSA key = RSA.Create(2048);
        return key.ExportRSAPrivateKeyPem();
    }
}
