using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;

namespace RaftKv.Node.Transport;

/// <summary>The keys that prove knowledge of a shared secret.</summary>
internal sealed class SecretKey(string secret)
{
    // Part of the wire format. Every start of a pod with a small CPU limit, and every call of raftkv, pays for it once.
    private const int Iterations = 100_000;
    private const int CachedMax = 16;

    // Derived once in a process, however many transports use the secret.
    private static readonly ConcurrentDictionary<string, Lazy<byte[]>> _derived = new();

    /// <summary>The secret itself, as release 4ad1ca47 and earlier ones use it. A proof lets its receiver test guesses cheaply.</summary>
    public byte[] Plain { get; } = Encoding.UTF8.GetBytes(secret);

    /// <summary>A key that costs a fraction of a second to derive, and so for each guess.</summary>
    /// <remarks>
    /// The salt is fixed, because a survivor under a new cluster name must be able to tell its former members about itself. Trailing line breaks,
    /// which a secret from a file has, are ignored.
    /// </remarks>
    public byte[] Stretched => field ??= Derive(secret.TrimEnd('\r', '\n'));

    private static byte[] Derive(string secret)
    {
        if (_derived.Count >= CachedMax)
            _derived.Clear();
        return _derived.GetOrAdd(secret, static text => new Lazy<byte[]>(() => Rfc2898DeriveBytes.Pbkdf2(
            Encoding.UTF8.GetBytes(text), "raftkv shared secret"u8, Iterations, HashAlgorithmName.SHA256, SHA256.HashSizeInBytes))).Value;
    }
}
