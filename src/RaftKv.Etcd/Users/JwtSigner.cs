using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.RegularExpressions;

namespace RaftKv.Etcd.Users;

/// <summary>Creates and verifies JSON Web Signatures.</summary>
internal sealed partial class JwtSigner
{
    private readonly Func<byte[], byte[]>? _sign;
    private readonly Func<byte[], byte[], bool> _verify;

    /// <exception cref="IOException">A key cannot be read.</exception>
    /// <exception cref="CryptographicException">The keys do not fit the method or each other, or there is no such method.</exception>
    public JwtSigner(JwtOptions options)
    {
        SigningMethod = options.SignMethod;
        HashAlgorithmName hashAlgorithm = SigningMethod switch
        {
            [_, _, '2', '5', '6'] => HashAlgorithmName.SHA256,
            [_, _, '3', '8', '4'] => HashAlgorithmName.SHA384,
            [_, _, '5', '1', '2'] => HashAlgorithmName.SHA512,
            _ => throw UnknownMethodError(SigningMethod),
        };
        // As in etcd, an empty path is no path.
        string? privateKeyFile = options.PrivateKeyFile is "" ? null : options.PrivateKeyFile;
        string publicKeyFile = (options.PublicKeyFile is "" ? null : options.PublicKeyFile) ?? privateKeyFile
            ?? throw new CryptographicException("no key is configured; set priv-key or pub-key");
        string keyFile = privateKeyFile ?? publicKeyFile;
        bool canSign = privateKeyFile is not null;
        SecretFileValidator.RequireExists(canSign ? "priv-key" : "pub-key", keyFile);
        switch (SigningMethod[..2])
        {
            case "HS":
                byte[] secret = ReadSecret(privateKeyFile);
                _sign = data => Hmac(hashAlgorithm, secret, data);
                _verify = (data, signature) => CryptographicOperations.FixedTimeEquals(Hmac(hashAlgorithm, secret, data), signature);
                break;
            case "ES":
                ECDsa ecKey = ReadKey(ECDsa.Create(), keyFile);
                ECDsa ecPublicKey = ReadKey(ECDsa.Create(), SecretFileValidator.RequireExists("pub-key", publicKeyFile));
                _sign = canSign ? data => ecKey.SignData(data, hashAlgorithm) : null;
                _verify = (data, signature) => ecPublicKey.VerifyData(data, signature, hashAlgorithm);
                break;
            case "RS" or "PS":
                RSASignaturePadding padding = SigningMethod[0] == 'P' ? RSASignaturePadding.Pss : RSASignaturePadding.Pkcs1;
                RSA key = ReadKey(RSA.Create(), keyFile);
                RSA publicKey = ReadKey(RSA.Create(), SecretFileValidator.RequireExists("pub-key", publicKeyFile));
                _sign = canSign ? data => key.SignData(data, hashAlgorithm, padding) : null;
                _verify = (data, signature) => publicKey.VerifyData(data, signature, hashAlgorithm, padding);
                break;
            default:
                throw UnknownMethodError(SigningMethod);
        }
        RequireOwnSignaturesValid();
    }

    public string SigningMethod { get; }

    /// <summary>Signs the data. Returns null if there is no private key.</summary>
    public byte[]? Sign(byte[] data) => _sign?.Invoke(data);

    public bool Verify(byte[] data, byte[] signature) => _verify(data, signature);

    // Otherwise the mistake would show only after auth enable, when nobody can log in to undo it.
    private void RequireOwnSignaturesValid()
    {
        byte[] data = [0];
        byte[]? signature;
        try
        {
            signature = Sign(data);
        }
        catch (CryptographicException e)
        {
            throw new CryptographicException(
                $"priv-key cannot sign with {SigningMethod}; specify a private key, and check that priv-key and pub-key are not swapped", e);
        }
        if (signature is not null && !Verify(data, signature))
            throw new CryptographicException("priv-key and pub-key are not one pair; specify the matching public key, or omit pub-key");
    }

    private static byte[] ReadSecret(string? file)
    {
        const string Remedy = "set priv-key to a file with a secret, such as the output of openssl rand -base64 32";
        string? text = file is null ? null : File.ReadAllText(file);
        string? mistake = text is null ? "an HS method signs with a secret, and has no public key"
            : text.All(static character => character == '\0' || char.IsWhiteSpace(character)) ? "priv-key is empty, so anyone could sign tokens"
            : PlaceholderSecretDetector.IsTemplateText(text) ? "priv-key holds a placeholder, so anyone could sign tokens"
            : PublicKey().IsMatch(text) && !text.Contains("PRIVATE KEY-----", StringComparison.Ordinal)
                ? "priv-key is a public key or a certificate, so anyone who has it could sign tokens"
            : null;
        return mistake is null ? File.ReadAllBytes(file!) : throw new CryptographicException($"{mistake}; {Remedy}");
    }

    [GeneratedRegex(@"BEGIN [A-Z0-9 ]*(PUBLIC KEY|CERTIFICATE)|^(ssh|ecdsa)-\S+ AAAA")]
    private static partial Regex PublicKey();

    private static T ReadKey<T>(T key, string file)
        where T : AsymmetricAlgorithm
    {
        string pemText = File.ReadAllText(file);
        try
        {
            if (pemText.Contains(" KEY-----", StringComparison.Ordinal))
            {
                key.ImportFromPem(pemText);
                return key;
            }
            using X509Certificate2 certificate = X509Certificate2.CreateFromPem(pemText);
            key.ImportSubjectPublicKeyInfo(certificate.PublicKey.ExportSubjectPublicKeyInfo(), out _);
            return key;
        }
        catch (Exception e) when (e is ArgumentException or CryptographicException)
        {
            throw new CryptographicException($"{file} holds no key or certificate for this sign-method; specify an unencrypted PEM file", e);
        }
    }

    private static byte[] Hmac(HashAlgorithmName hashAlgorithm, byte[] secret, byte[] data)
    {
        using IncrementalHash mac = IncrementalHash.CreateHMAC(hashAlgorithm, secret);
        mac.AppendData(data);
        return mac.GetHashAndReset();
    }

    private static CryptographicException UnknownMethodError(string method) => new(method == "EdDSA"
        ? "the sign-method EdDSA is not supported, because .NET has no Ed25519; use ES256 with a new key; clients must then log in again"
        : $"there is no sign-method {method}; write RS, PS, ES or HS with 256, 384 or 512, such as RS256");
}
