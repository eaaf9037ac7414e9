using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace RaftKv.Cli.Settings;

/// <summary>The certificates of <c>--auto-tls</c>, in the files where etcd keeps them.</summary>
internal static class SelfSignedCertificateFiles
{
    private const int ValidityYearsMax = 1000;

    /// <returns>The paths of both files.</returns>
    public static (string Certificate, string Key) GetOrCreate(string folder, string[] urls, long validityYears)
    {
        if (validityYears is < 1 or > ValidityYearsMax)
            throw new SettingsException($"--self-signed-cert-validity is {validityYears}, but must be 1 to {ValidityYearsMax} years");
        (string Certificate, string Key) files = (Path.Combine(folder, "cert.pem"), Path.Combine(folder, "key.pem"));
        if (File.Exists(files.Certificate) && File.Exists(files.Key))
            return files;
        SubjectAlternativeNameBuilder alternativeNames = new();
        foreach (string host in urls.Select(url => new Uri(url).IdnHost).Distinct())
        {
            if (IPAddress.TryParse(host, out IPAddress? address))
                alternativeNames.AddIpAddress(address);
            else
                alternativeNames.AddDnsName(host);
        }
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        CertificateRequest request = new("O=etcd", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(alternativeNames.Build());
        DateTimeOffset now = TimeProvider.System.GetUtcNow();
        using X509Certificate2 certificate = request.CreateSelfSigned(now.AddHours(-1), now.AddYears((int)validityYears));
        OwnerOnlyFiles.CreateDirectory(folder);
        // Write the certificate last, so that a crash never leaves a certificate next to the wrong key.
        RetryingFileOperations.Delete(files.Certificate);
        Write(files.Key, key.ExportECPrivateKeyPem());
        Write(files.Certificate, certificate.ExportCertificatePem());
        return files;
    }

    private static void Write(string path, string text) => OwnerOnlyFiles.WriteAtomically(path, Encoding.ASCII.GetBytes(text + '\n'));
}
