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

    private readonly byte[] _stretchedKey;

    public BackupKey(string keyText)
    {
        _stretchedKey = new SharedSecretKeys(keyText).DerivedKey;
        Span<byte> id = stackalloc byte[sizeof(long)];
        HKDF.Expand(HashAlgorithmName.SHA256, _stretchedKey, id, "raftkv backup key id"u8);
        Id = BinaryPrimitives.ReadInt64LittleEndian(id) | 1;
    }

    /// <summary>Identifies the key in files and messages without revealing it. It is never 0, which means "not encrypted".</summary>
    public long Id { get; }

    public static string FormatId(long id) => id.ToString("x16", CultureInfo.InvariantCulture);

    /// <summary>
    /// Creates the cipher of one file. Its key depends on the name and the salt, so renamed files and parts of other files are rejected.
    /// </summary>
    public AesGcm CreateFileCipher(string fileName, ReadOnlySpan<byte> salt)
    {
        Span<byte> fileKey = stackalloc byte[KeyBytes];
        HKDF.DeriveKey(HashAlgorithmName.SHA256, _stretchedKey, fileKey, salt, Encoding.UTF8.GetBytes($"raftkv backup file {fileName}"));
        return new AesGcm(fileKey, EncryptedBackupFormat.TagBytes);
    }
}
