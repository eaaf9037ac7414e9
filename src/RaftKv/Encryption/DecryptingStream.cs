using System.Buffers.Binary;
using System.Security.Cryptography;
using static RaftKv.Encryption.EncryptedBackupFormat;

namespace RaftKv.Encryption;

/// <summary>
/// Reads a backup file that may be encrypted. A plain file is passed through. Of an encrypted file, only authenticated bytes are returned, and the
/// stream ends only at the authenticated end. It does not own the file.
/// </summary>
internal sealed class DecryptingStream : SequentialStream
{
    private readonly Stream _file;
    private readonly AesGcm? _cipher;
    private readonly byte[] _buffer = new byte[HeaderBytes];
    private ReadOnlyMemory<byte> _unreadPlaintext;
    private long _fileOffset;
    private long _partNumber;
    private bool _hasDecryptedLastPart;

    /// <param name="file">The file, at its beginning.</param>
    /// <param name="name">The name that the file was encrypted under.</param>
    /// <param name="keyRing">The keys to choose from.</param>
    /// <param name="displayName">What messages call the file. The default is its name.</param>
    /// <exception cref="InvalidDataException">The header is truncated or damaged. Reads throw it for the rest of the file.</exception>
    /// <exception cref="RaftKvException">The file needs another key. That is not damage, so no caller may skip or replace the file.</exception>
    public DecryptingStream(Stream file, string name, BackupKeyRing keyRing, string? displayName = null)
    {
        _file = file;
        int bytesRead = file.ReadAtLeast(_buffer.AsSpan(0, KeyIdOffset), KeyIdOffset, throwOnEndOfStream: false);
        if (!_buffer.AsSpan(0, bytesRead).SequenceEqual(Magic))
        {
            _unreadPlaintext = _buffer.AsMemory(0, bytesRead);
            return;
        }
        _fileOffset = bytesRead;
        FillFromFile(_buffer.AsSpan(KeyIdOffset));
        // Without the checksum, a damaged key ID would be reported as a wrong key.
        if (Crc32C.Compute(_buffer.AsSpan(..ChecksumOffset)) != BinaryPrimitives.ReadUInt32LittleEndian(_buffer.AsSpan(ChecksumOffset)))
            throw new InvalidDataException("its encryption header is damaged");
        KeyId = BinaryPrimitives.ReadInt64LittleEndian(_buffer.AsSpan(KeyIdOffset));
        BackupKey key = keyRing.Find(KeyId) ?? throw MissingKeyError(displayName ?? name, keyRing);
        _cipher = key.CreateFileCipher(name, _buffer.AsSpan(SaltOffset..ChecksumOffset));
        _buffer = new byte[PartContentBytes + TagBytes];
    }

    /// <summary>The ID of the file's key, or 0 if it is not encrypted.</summary>
    public long KeyId { get; }

    public override int Read(Span<byte> buffer)
    {
        if (_unreadPlaintext.IsEmpty && _cipher is null)
            return _file.Read(buffer);
        if (_unreadPlaintext.IsEmpty && !_hasDecryptedLastPart)
            DecryptPart(_cipher!);
        int count = Math.Min(buffer.Length, _unreadPlaintext.Length);
        _unreadPlaintext.Span[..count].CopyTo(buffer);
        _unreadPlaintext = _unreadPlaintext[count..];
        return count;
    }

    /// <summary>Verifies the end of an encrypted file, for readers that stop at the last byte of its content.</summary>
    public void VerifyEndOfFile()
    {
        if (_cipher is not null && Read(stackalloc byte[1]) > 0)
            throw new InvalidDataException("it has unexpected data after its end marker");
    }

    protected override void Dispose(bool disposing)
    {
        if (disposing)
            _cipher?.Dispose();
        base.Dispose(disposing);
    }

    private RaftKvException MissingKeyError(string displayName, BackupKeyRing keyRing) => new(
        $"{displayName} is encrypted with {keyRing.DescribeMissingKey(KeyId)}. Set the key that encrypted the file as BackupEncryptionKey or "
        + "PreviousBackupEncryptionKey (--backup-encryption-key-file, --previous-backup-encryption-key-file).",
        WriteOutcome.NotApplied)
    { Error = RaftKvError.Storage };

    private void DecryptPart(AesGcm cipher)
    {
        long partOffset = _fileOffset;
        Span<byte> scratch = stackalloc byte[NonceBytes];
        FillFromFile(scratch[..LengthPrefixBytes]);
        int length = BinaryPrimitives.ReadInt32LittleEndian(scratch);
        if (length is < 0 or > PartContentBytes)
            throw new InvalidDataException($"it is damaged at byte {partOffset}");
        FillFromFile(_buffer.AsSpan(0, length + TagBytes));
        bool isLastPart = length < PartContentBytes;
        try
        {
            cipher.Decrypt(
                WriteNonce(scratch, _partNumber++, isLastPart), _buffer.AsSpan(0, length), _buffer.AsSpan(length, TagBytes),
                _buffer.AsSpan(0, length));
        }
        catch (AuthenticationTagMismatchException mismatch)
        {
            throw new InvalidDataException(
                $"its encrypted part at byte {partOffset} is damaged, out of order or from another "
                    + $"file{(_partNumber == 1 ? ", or it was renamed" : "")}",
                mismatch);
        }
        if (isLastPart)
        {
            FillFromFile(scratch[..EndMarker.Length]);
            if (!scratch.StartsWith(EndMarker) || _file.Read(scratch) > 0)
                throw new InvalidDataException($"it is damaged at byte {_fileOffset - EndMarker.Length}, where it should end");
        }
        (_unreadPlaintext, _hasDecryptedLastPart) = (_buffer.AsMemory(0, length), isLastPart);
    }

    private void FillFromFile(Span<byte> bytes)
    {
        int bytesRead = _file.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false);
        _fileOffset += bytesRead;
        if (bytesRead < bytes.Length)
            throw new InvalidDataException($"it is cut off after {_fileOffset} bytes");
    }
}
