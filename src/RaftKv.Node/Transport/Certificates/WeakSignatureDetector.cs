using System.Formats.Asn1;
using System.Security.Cryptography.X509Certificates;

namespace RaftKv;

/// <summary>Recognizes signatures whose hash allows collisions, and so forged certificates. Go refuses them, but .NET's chains accept them.</summary>
internal static class WeakSignatureDetector
{
    private const string RsaPssOid = "1.2.840.113549.1.1.10";
    private const string Sha1Oid = "1.3.14.3.2.26";

    // The signature algorithms of RFC 3279 and their older aliases, and the hashes that the parameters of RSASSA-PSS can name.
    private static readonly Dictionary<string, string> WeakHashByOid = new()
    {
        ["1.2.840.113549.1.1.2"] = "MD2",
        ["1.2.840.113549.1.1.3"] = "MD4",
        ["1.2.840.113549.1.1.4"] = "MD5",
        ["1.3.14.3.2.3"] = "MD5",
        ["1.2.840.113549.2.5"] = "MD5",
        ["1.2.840.113549.1.1.5"] = "SHA-1",
        ["1.2.840.10045.4.1"] = "SHA-1",
        ["1.2.840.10040.4.3"] = "SHA-1",
        ["1.3.14.3.2.27"] = "SHA-1",
        ["1.3.14.3.2.29"] = "SHA-1",
        [Sha1Oid] = "SHA-1",
    };

    /// <summary>Returns the name of the weak hash with which a certificate is signed, or null if the hash is not weak.</summary>
    public static string? FindWeakHash(X509Certificate2 certificate) =>
        WeakHashByOid.GetValueOrDefault(certificate.SignatureAlgorithm.Value is RsaPssOid
            ? ReadPssHashOid(certificate)
            : certificate.SignatureAlgorithm.Value ?? "");

    // The hash is the first, optional parameter, and SHA-1 by default (RFC 4055, section 3.1). The caller has verified the signature, so the
    // parameters are well-formed.
    private static string ReadPssHashOid(X509Certificate2 certificate)
    {
        AsnReader fields = new AsnReader(certificate.RawDataMemory, AsnEncodingRules.BER).ReadSequence();
        fields.ReadEncodedValue();
        AsnReader algorithm = fields.ReadSequence();
        algorithm.ReadObjectIdentifier();
        AsnReader parameters = algorithm.ReadSequence();
        Asn1Tag hashTag = new(TagClass.ContextSpecific, 0, isConstructed: true);
        return parameters.HasData && parameters.PeekTag() == hashTag
            ? parameters.ReadSequence(hashTag).ReadSequence().ReadObjectIdentifier()
            : Sha1Oid;
    }
}
