using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace RaftKv.Tests.Support;

/// <summary>Signs certificates with an algorithm that .NET's generators refuse.</summary>
/// <param name="algorithm">The algorithm's identifier in DER, in hexadecimal.</param>
/// <param name="sign">Returns the signature of some data.</param>
internal sealed class CustomSigner(string algorithm, Func<byte[], byte[]> sign) : X509SignatureGenerator
{
    public override byte[] GetSignatureAlgorithmIdentifier(HashAlgorithmName hashAlgorithm) => Convert.FromHexString(algorithm);

    public override byte[] SignData(byte[] data, HashAlgorithmName hashAlgorithm) => sign(data);

    protected override PublicKey BuildPublicKey() => throw new NotSupportedException("It signs only for an issuer.");
}
