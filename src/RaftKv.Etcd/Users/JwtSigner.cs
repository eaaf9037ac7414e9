using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace RaftKv.Etcd.Users;

/// <summary>Creates and verifies JSON Web Signatures.</summary>
internal sealed class JwtSigner
{
    private readonly Func<byte[], byte[]>? _sign;
    private readonly Func<byte[], byte[], bool> _verify;

    /// <exception cref="IOException">A key cannot be read.</exception>
    /// <exception cref="CryptographicException">A key does not fit the method, or there is no such method.</exception>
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
        string keyFile = options.PrivateKeyFile ?? options.PublicKeyFile
            ?? throw new CryptographicException("no key is configured; set priv-key or pub-key");
        string publicKeyFile = options.PublicKeyFile ?? keyFile;
        bool canSign = options.PrivateKeyFile is not null;
        SecretFileValidator.RequireExists(canSign ? "priv-key" : "pub-key", keyFile);
        switch (SigningMethod[..2])
        {
            case "HS":
                byte[] secret = File.ReadAllBytes(keyFile);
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
    }

    public string SigningMethod { get; }

    /// <summary>Signs the data. Returns null if there is no private key.</summary>
    public byte[]? Sign(byte[] data) => _sign?.Invoke(data);

    public bool Verify(byte[] data, byte[] signature) => _verify(data, signature);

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
