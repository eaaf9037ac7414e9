using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;

namespace RaftKv.Node.Transport;

/// <summary>The key that proves knowledge of a shared secret.</summary>
internal sealed class SharedSecretKeys(string secret)
{
    // Part of the wire format. Each process pays this cost once, including each run of raftkv and each start of a pod with a small CPU limit.
    private const int Pbkdf2Iterations = 100_000;
    private const int CachedKeysMax = 16;

    // Derived once in a process, however many transports use the secret.
    private static readonly ConcurrentDictionary<string, Lazy<byte[]>> _derivedKeyCache = new();

    /// <summary>The stretched key. Deriving it takes a fraction of a second, which an attacker must spend on each guess.</summary>
    /// <remarks>
    /// The salt is fixed, and not the cluster's name, because a member that was recovered under a new name must still authenticate to its former
    /// peers. Trailing line breaks, which a secret from a file has, are ignored.
    /// </remarks>
    public byte[] DerivedKey => field ??= Derive(secret.TrimEnd('\r', '\n'));

    private static byte[] Derive(string secret)
    {
        if (_derivedKeyCache.Count >= CachedKeysMax)
            _derivedKeyCache.Clear();
        return _derivedKeyCache.GetOrAdd(
            secret,
            static text => new Lazy<byte[]>(
                () => Rfc2898DeriveBytes.Pbkdf2(
                    Encoding.UTF8.GetBytes(text), "raftkv shared secret"u8, Pbkdf2Iterations, HashAlgorithmName.SHA256, SHA256.HashSizeInBytes)))
            .Value;
    }
}
