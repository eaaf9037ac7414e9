using RaftKv.Encryption;

namespace RaftKv.Backups;

/// <summary>Converts between the content of a backup and the bytes in the target: checksummed frames, encrypted if there is a key.</summary>
internal static class BackupFileCodec
{
    /// <inheritdoc cref="BackupFrameCodec.EncodeFrames"/>
    public static IEnumerable<ReadOnlyMemory<byte>> Encode(string name, IEnumerable<ReadOnlyMemory<byte>> content, BackupKeyRing keyRing) =>
        FileEncryptor.Encrypt(keyRing.Current, name, BackupFrameCodec.EncodeFrames(name, content));

    /// <summary>Returns a file's content in verified chunks. Each chunk is valid until the next is requested.</summary>
    /// <param name="name">The file's name.</param>
    /// <param name="file">The file's bytes.</param>
    /// <param name="keyRing">The keys to choose from.</param>
    /// <param name="onKeyId">Receives the ID of the file's key, or 0 for a plain file.</param>
    /// <exception cref="InvalidDataException">The file is truncated or damaged. The message includes the offset.</exception>
    /// <exception cref="RaftKvException">The file needs another key.</exception>
    public static IEnumerable<ReadOnlyMemory<byte>> DecodeAndVerify(string name, Stream file, BackupKeyRing keyRing, Action<long>? onKeyId = null)
    {
        using DecryptingStream decryptedStream = new(file, name, keyRing);
        onKeyId?.Invoke(decryptedStream.KeyId);
        foreach (ReadOnlyMemory<byte> piece in BackupFrameCodec.ReadVerifiedPayloads(name, decryptedStream))
            yield return piece;
        decryptedStream.VerifyEndOfFile();
    }
}
