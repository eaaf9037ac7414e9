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
    private ReadOnlyMemory<byte> _unread;
    private long _offset;
    private long _partNumber;
    private bool _hasEnded;

    /// <param name="file">The file, at its beginning.</param>
    /// <param name="name">The name that the file was encrypted under.</param>
    /// <param name="keys">The keys to choose from.</param>
    /// <param name="displayName">What messages call the file. The default is its name.</param>
    /// <exception cref="InvalidDataException">The header is truncated or damaged. Reads throw it for the rest of the file.</exception>
    /// <exception cref="RaftKvException">The file needs another key. That is not damage, so no caller may skip or replace the file.</exception>
    public DecryptingStream(Stream file, string name, BackupKeyRing keys, string? displayName = null)
    {
        _file = file;
        int read = file.ReadAtLeast(_buffer.AsSpan(0, KeyIdOffset), KeyIdOffset, throwOnEndOfStream: false);
        if (!_buffer.AsSpan(0, read).SequenceEqual(Magic))
        {
            _unread = _buffer.AsMemory(0, read);
            return;
        }
        _offset = read;
        Fill(_buffer.AsSpan(KeyIdOffset));
        // Without the checksum, a damaged key ID would be reported as a wrong key.
        if (Crc32C.Compute(_buffer.AsSpan(..ChecksumOffset)) != BinaryPrimitives.ReadUInt32LittleEndian(_buffer.AsSpan(ChecksumOffset)))
            throw new InvalidDataException("its encryption header is damaged");
        KeyId = BinaryPrimitives.ReadInt64LittleEndian(_buffer.AsSpan(KeyIdOffset));
        BackupKey key = keys.Find(KeyId) ?? throw MissingKeyError(displayName ?? name, keys);
        _cipher = key.CreateFileCipher(name, _buffer.AsSpan(SaltOffset..ChecksumOffset));
        _buffer = new byte[PartBytes + TagBytes];
    }

    /// <summary>The ID of the file's key, or 0 if it is not encrypted.</summary>
    public long KeyId { get; }

    public override int Read(Span<byte> buffer)
    {
        if (_unread.IsEmpty && _cipher is null)
            return _file.Read(buffer);
        if (_unread.IsEmpty && !_hasEnded)
            DecryptPart(_cipher!);
        int count = Math.Min(buffer.Length, _unread.Length);
        _unread.Span[..count].CopyTo(buffer);
        _unread = _unread[count..];
        return count;
    }

    /// <summary>Verifies the end of an encrypted file, for readers that stop at the last byte of its content.</summary>
    public void RequireEnd()
    {
        if (_cipher is not null && Read(stackalloc byte[1]) > 0)
            throw new InvalidDataException("it has data after its end");
    }

    protected override void Dispose(bool disposing)
    {
        if (disposing)
            _cipher?.Dispose();
        base.Dispose(disposing);
    }

    private RaftKvException MissingKeyError(string displayName, BackupKeyRing keys) => new(
        $"{displayName} is encrypted with {keys.DescribeMissing(KeyId)}. Set the key that encrypted the file as BackupEncryptionKey or "
        + "PreviousBackupEncryptionKey (--backup-encryption-key-file, --previous-backup-encryption-key-file).",
        WriteOutcome.NotApplied)
    { Error = RaftKvError.Storage };

    private void DecryptPart(AesGcm cipher)
    {
        long start = _offset;
        Span<byte> scratch = stackalloc byte[NonceBytes];
        Fill(scratch[..LengthBytes]);
        int length = BinaryPrimitives.ReadInt32LittleEndian(scratch);
        if (length is < 0 or > PartBytes)
            throw new InvalidDataException($"it is damaged at byte {start}");
        Fill(_buffer.AsSpan(0, length + TagBytes));
        bool isLast = length < PartBytes;
        try
        {
            cipher.Decrypt(
                WriteNonce(scratch, _partNumber++, isLast), _buffer.AsSpan(0, length), _buffer.AsSpan(length, TagBytes), _buffer.AsSpan(0, length));
        }
        catch (AuthenticationTagMismatchException mismatch)
        {
            throw new InvalidDataException(
                $"its encrypted part at byte {start} is damaged, out of order or from another file{(_partNumber == 1 ? ", or it was renamed" : "")}",
                mismatch);
        }
        if (isLast)
        {
            Fill(scratch[..EndMarker.Length]);
            if (!scratch.StartsWith(EndMarker) || _file.Read(scratch) > 0)
                throw new InvalidDataException($"it is damaged at byte {_offset - EndMarker.Length}, where it should end");
        }
        (_unread, _hasEnded) = (_buffer.AsMemory(0, length), isLast);
    }

    private void Fill(Span<byte> bytes)
    {
        int read = _file.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false);
        _offset += read;
        if (read < bytes.Length)
            throw new InvalidDataException($"it is cut off after {_offset} bytes");
    }
}
