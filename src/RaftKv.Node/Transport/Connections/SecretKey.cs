using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;

namespace RaftKv.Node.Transport;

/// <summary>The keys by which a shared secret is proved.</summary>
internal sealed class SecretKey(string secret)
{
    // OWASP's figure for PBKDF2 with HMAC-SHA-256. It is part of the wire format.
    private const int Iterations = 600_000;
    private const int CachedMax = 16;

    // Derived once in a process, however many transports use the secret.
    private static readonly ConcurrentDictionary<string, Lazy<byte[]>> _derived = new();

    /// <summary>The secret itself, as release 4ad1ca47 and earlier ones use it. A proof lets its receiver test guesses cheaply.</summary>
    public byte[] Plain { get; } = Encoding.UTF8.GetBytes(secret);

    /// <summary>A key that costs a fraction of a second to derive, and so for each guess.</summary>
    /// <remarks>The salt is fixed. A survivor under a new cluster name must be able to tell its former members about itself.</remarks>
    public byte[] Stretched => field ??= Derive(secret);

    private static byte[] Derive(string secret)
    {
        if (_derived.Count >= CachedMax)
            _derived.Clear();
        return _derived.GetOrAdd(secret, static text => new Lazy<byte[]>(() => Rfc2898DeriveBytes.Pbkdf2(
            Encoding.UTF8.GetBytes(text), "raftkv shared secret"u8, Iterations, HashAlgorithmName.SHA256, SHA256.HashSizeInBytes))).Value;
    }
}
