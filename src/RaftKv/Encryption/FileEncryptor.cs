using System.Buffers.Binary;
using System.Security.Cryptography;
using static RaftKv.Encryption.EncryptedBackupFormat;

namespace RaftKv.Encryption;

/// <summary>Encrypts one file incrementally. Each chunk that it returns is valid until the next is requested.</summary>
internal sealed class FileEncryptor : IDisposable
{
    private readonly AesGcm _cipher;
    private readonly byte[] _partBuffer = new byte[LengthPrefixBytes + PartContentBytes + TagBytes];
    private int _bufferedBytes;
    private long _partNumber;

    public FileEncryptor(BackupKey key, string fileName)
    {
        byte[] header = new byte[HeaderBytes];
        Magic.CopyTo(header);
        BinaryPrimitives.WriteInt64LittleEndian(header.AsSpan(KeyIdOffset), key.Id);
        RandomNumberGenerator.Fill(header.AsSpan(SaltOffset..ChecksumOffset));
        BinaryPrimitives.WriteUInt32LittleEndian(header.AsSpan(ChecksumOffset), Crc32C.Compute(header.AsSpan(..ChecksumOffset)));
        (Header, _cipher) = (header, key.CreateFileCipher(fileName, header.AsSpan(SaltOffset..ChecksumOffset)));
    }

    /// <summary>The first bytes of the file.</summary>
    public ReadOnlyMemory<byte> Header { get; }

    /// <summary>Returns the encrypted file in chunks, or the content itself if there is no key.</summary>
    public static IEnumerable<ReadOnlyMemory<byte>> Encrypt(BackupKey? key, string fileName, IEnumerable<ReadOnlyMemory<byte>> content)
    {
        return key is null ? content : EncryptChunks();

        IEnumerable<ReadOnlyMemory<byte>> EncryptChunks()
        {
            using FileEncryptor encryptor = new(key, fileName);
            foreach (ReadOnlyMemory<byte> chunk in content.SelectMany(encryptor.AppendContent).Prepend(encryptor.Header).Concat(encryptor.Finish()))
                yield return chunk;
        }
    }

    /// <summary>Adds content, and returns the parts that it completes.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> AppendContent(ReadOnlyMemory<byte> content)
    {
        while (!content.IsEmpty)
        {
            int count = Math.Min(content.Length, PartContentBytes - _bufferedBytes);
            content[..count].CopyTo(_partBuffer.AsMemory(LengthPrefixBytes + _bufferedBytes));
            content = content[count..];
            _bufferedBytes += count;
            if (_bufferedBytes == PartContentBytes)
                yield return EncryptPart();
        }
    }

    /// <summary>Returns the last part and the end mark.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> Finish()
    {
        yield return EncryptPart();
        yield return EndMarker.ToArray();
    }

    public void Dispose() => _cipher.Dispose();

    private ReadOnlyMemory<byte> EncryptPart()
    {
        (int length, _bufferedBytes) = (_bufferedBytes, 0);
        Span<byte> content = _partBuffer.AsSpan(LengthPrefixBytes, length);
        BinaryPrimitives.WriteInt32LittleEndian(_partBuffer, length);
        Span<byte> nonce = WriteNonce(stackalloc byte[NonceBytes], _partNumber++, isLast: length < PartContentBytes);
        _cipher.Encrypt(nonce, content, content, _partBuffer.AsSpan(LengthPrefixBytes + length, TagBytes));
        return _partBuffer.AsMemory(0, LengthPrefixBytes + length + TagBytes);
    }
}
