using System.Buffers.Binary;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using RaftKv.Node.Transport;

namespace RaftKv.Encryption;

/// <summary>A configured backup encryption key. Each file is encrypted with its own key, which is derived from this one (docs/format.md).</summary>
internal sealed class BackupKey
{
    private const int KeyBytes = 32;

    private readonly byte[] _stretched;

    public BackupKey(string text)
    {
        _stretched = new SecretKey(text).Stretched;
        Span<byte> id = stackalloc byte[sizeof(long)];
        HKDF.Expand(HashAlgorithmName.SHA256, _stretched, id, "raftkv backup key id"u8);
        Id = BinaryPrimitives.ReadInt64LittleEndian(id) | 1;
    }

    /// <summary>Identifies the key in files and messages without revealing it. It is never 0, which stands for "not encrypted".</summary>
    public long Id { get; }

    public static string Describe(long id) => id.ToString("x16", CultureInfo.InvariantCulture);

    /// <summary>Creates the cipher of one file. Its key depends on the name and the salt, so renamed files and foreign parts are rejected.</summary>
    public AesGcm CipherOf(string name, ReadOnlySpan<byte> salt)
    {
        Span<byte> key = stackalloc byte[KeyBytes];
        HKDF.DeriveKey(HashAlgorithmName.SHA256, _stretched, key, salt, Encoding.UTF8.GetBytes($"raftkv backup file {name}"));
        return new AesGcm(key, EncryptedFormat.TagBytes);
    }
}
