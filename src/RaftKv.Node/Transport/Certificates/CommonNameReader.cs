using System.Formats.Asn1;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace RaftKv;

/// <summary>Reads the common name of a certificate's subject as Go does, so that a certificate has the same identity here as in etcd.</summary>
/// <remarks>
/// <c>GetNameInfo</c> must not identify anyone: without a common name, it returns another attribute or an email address.
/// <see cref="X500RelativeDistinguishedName"/> cannot read a part of the subject that has several attributes.
/// </remarks>
internal static class CommonNameReader
{
    private const string CommonNameOid = "2.5.4.3";

    private static readonly Encoding StrictUtf8 = new UTF8Encoding(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);
    private static readonly Encoding StrictUtf16 = new UnicodeEncoding(bigEndian: true, byteOrderMark: false, throwOnInvalidBytes: true);
    private static readonly Encoding StrictUtf32 = new UTF32Encoding(bigEndian: true, byteOrderMark: false, throwOnInvalidCharacters: true);

    /// <summary>Returns the subject's last common name. Returns null if that name is missing, empty or malformed.</summary>
    public static string? Read(X509Certificate2 certificate)
    {
        try
        {
            string? commonName = null;
            AsnReader subject = new AsnReader(certificate.SubjectName.RawData, AsnEncodingRules.DER).ReadSequence();
            while (subject.HasData)
            {
                AsnReader attributes = subject.ReadSetOf(skipSortOrderValidation: true);
                while (attributes.HasData)
                {
                    AsnReader attribute = attributes.ReadSequence();
                    if (attribute.ReadObjectIdentifier() == CommonNameOid)
                        commonName = Decode(attribute.PeekTag(), attribute.PeekContentBytes().Span);
                }
            }
            return commonName is "" ? null : commonName;
        }
        catch (Exception e) when (e is AsnContentException or DecoderFallbackException)
        {
            // A malformed subject identifies nobody.
            return null;
        }
    }

    // AsnReader would reject a PrintableString with a * or an &, which authorities issue and Go accepts.
    private static string? Decode(Asn1Tag tag, ReadOnlySpan<byte> text) => tag is not { TagClass: TagClass.Universal, IsConstructed: false }
        ? null
        : (UniversalTagNumber)tag.TagValue switch
        {
            UniversalTagNumber.UTF8String => StrictUtf8.GetString(text),
            UniversalTagNumber.BMPString => StrictUtf16.GetString(text),
            UniversalTagNumber.UniversalString => StrictUtf32.GetString(text),
            UniversalTagNumber.PrintableString or UniversalTagNumber.IA5String or UniversalTagNumber.NumericString or UniversalTagNumber.T61String =>
                Encoding.Latin1.GetString(text),
            _ => null,
        };
}
