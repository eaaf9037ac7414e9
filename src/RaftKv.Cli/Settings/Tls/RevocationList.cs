using System.Formats.Asn1;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using RaftKv.Node.Transport;

namespace RaftKv.Cli.Settings;

/// <summary>A certificate revocation list (RFC 5280, section 5.1). .NET's reader does not tell who issued a list.</summary>
internal sealed class RevocationList
{
    private const string AuthorityKeyIdentifierOid = "2.5.29.35";

    private readonly HashSet<string> _serialNumbers = [];
    private readonly string _issuer;
    private readonly string? _issuerKeyId;

    private RevocationList(byte[] der)
    {
        AsnReader file = new(der, AsnEncodingRules.DER);
        AsnReader fields = file.ReadSequence().ReadSequence();
        file.ThrowIfNotEmpty();
        // Skip the version and the signature's algorithm, and after the issuer the times of this update and the next.
        SkipWhile(fields, Asn1Tag.Integer);
        fields.ReadSequence();
        _issuer = new X500DistinguishedName(fields.ReadEncodedValue().Span).Name;
        if (SkipWhile(fields, Asn1Tag.UtcTime, Asn1Tag.GeneralizedTime) == 0)
            throw new CryptographicException("It has no time of update.");
        if (fields.HasData && fields.PeekTag() == Asn1Tag.Sequence)
        {
            for (AsnReader entries = fields.ReadSequence(); entries.HasData;)
                _serialNumbers.Add(Convert.ToHexString(entries.ReadSequence().ReadIntegerBytes().Span));
        }
        if (fields.HasData)
            _issuerKeyId = FindIssuerKeyId(fields.ReadSequence(new Asn1Tag(TagClass.ContextSpecific, 0)).ReadSequence());
    }

    private static ReadOnlySpan<byte> PemHeader => "-----BEGIN X509 CRL-----"u8;

    /// <summary>Reads one list in DER, or one or more in PEM.</summary>
    /// <exception cref="CryptographicException">The file has no list, or a list is damaged.</exception>
    public static IReadOnlyList<RevocationList> ReadAll(byte[] file)
    {
        List<RevocationList> lists = [];
        try
        {
            if (file.AsSpan().IndexOf("-----BEGIN"u8) < 0)
                return [new RevocationList(file)];
            for (ReadOnlySpan<byte> rest = file; rest.IndexOf(PemHeader) is >= 0 and var start;)
            {
                rest = rest[start..];
                // The search would skip a damaged list, and its certificates would be admitted.
                if (!PemEncoding.TryFindUtf8(rest, out PemFields pem) || pem.Location.Start.Value != 0)
                    throw new CryptographicException($"List {lists.Count + 1} is not valid PEM.");
                lists.Add(new RevocationList(Convert.FromBase64String(Encoding.ASCII.GetString(rest[pem.Base64Data]))));
                rest = rest[pem.Location.End..];
            }
            return lists.Count > 0 ? lists : throw new CryptographicException("It has no PEM block with the label X509 CRL.");
        }
        catch (AsnContentException e)
        {
            throw new CryptographicException($"List {lists.Count + 1} is damaged: {e.Message}", e);
        }
    }

    public bool HasSerialNumberOf(RevocableCertificate certificate) => _serialNumbers.Contains(certificate.SerialNumber);

    /// <summary>Compares the issuer's name. A renewed authority may keep its name, so the keys are compared too if both are known.</summary>
    public bool HasIssuerOf(RevocableCertificate certificate) =>
        string.Equals(_issuer, certificate.Issuer, StringComparison.OrdinalIgnoreCase)
        && (_issuerKeyId is null || certificate.IssuerKeyId is null || _issuerKeyId == certificate.IssuerKeyId);

    private static int SkipWhile(AsnReader fields, params ReadOnlySpan<Asn1Tag> tags)
    {
        int count = 0;
        for (; fields.HasData && tags.Contains(fields.PeekTag()); count++)
            fields.ReadEncodedValue();
        return count;
    }

    private static string? FindIssuerKeyId(AsnReader extensions)
    {
        while (extensions.HasData)
        {
            AsnReader extension = extensions.ReadSequence();
            if (extension.ReadObjectIdentifier() != AuthorityKeyIdentifierOid)
                continue;
            SkipWhile(extension, Asn1Tag.Boolean);
            return new X509AuthorityKeyIdentifierExtension(extension.ReadOctetString()).KeyIdentifier is { } keyId
                ? Convert.ToHexString(keyId.Span)
                : null;
        }
        return null;
    }
}
