using System.Buffers.Binary;

namespace RaftKv.Encryption;

/// <summary>The layout of an encrypted backup file (docs/format.md): a header, authenticated parts, and an end mark.</summary>
internal static class EncryptedBackupFormat
{
    /// <summary>The name that single files are encrypted under, because their users choose and change their real names.</summary>
    public const string StandaloneBackupName = "";

    public const int KeyIdOffset = 8;
    public const int SaltOffset = 16;
    public const int ChecksumOffset = 48;
    public const int HeaderBytes = 52;

    /// <summary>The content size of every part but the last, which is shorter and may be empty.</summary>
    public const int PartContentBytes = 64 * 1024;

    public const int LengthPrefixBytes = 4;
    public const int TagBytes = 16;
    public const int NonceBytes = 12;

    /// <summary>The magic number of plain backups with version 256, so that earlier releases report an unknown format.</summary>
    public static ReadOnlySpan<byte> Magic => "RKBK\0\u0001\0\0"u8;

    /// <summary>Looks like the last frame of a plain file, so that the check for truncated files needs no key, also in earlier releases.</summary>
    public static ReadOnlySpan<byte> EndMarker => "\0\0\0\0RKBK"u8;

    /// <summary>The nonce authenticates a part's position, and whether it is the last. No two files share a key, so nonces never repeat.</summary>
    public static Span<byte> WriteNonce(Span<byte> nonce, long partNumber, bool isLast)
    {
        BinaryPrimitives.WriteInt64LittleEndian(nonce, partNumber);
        BinaryPrimitives.WriteInt32LittleEndian(nonce[sizeof(long)..], isLast ? 1 : 0);
        return nonce;
    }

    /// <summary>Returns the size of the file for a given content size.</summary>
    public static long FileBytesForContent(long contentBytes) =>
        HeaderBytes + contentBytes + (((contentBytes / PartContentBytes) + 1) * (LengthPrefixBytes + TagBytes)) + EndMarker.Length;
}
