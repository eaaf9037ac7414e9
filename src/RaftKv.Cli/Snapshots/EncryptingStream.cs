using RaftKv.Encryption;

namespace RaftKv.Cli.Snapshots;

/// <summary>Encrypts a download on its way to the disk, unless the member has already encrypted it. It does not own the file.</summary>
internal sealed class EncryptingStream(Stream file, BackupKey key) : SequentialStream
{
    private readonly FileEncryptor _encryptor = new(key, EncryptedBackupFormat.StandaloneBackupName);
    private bool? _isAlreadyEncrypted;

    public override bool CanWrite => true;

    // The first write shows whether the download is already encrypted, because a member sends that header in one piece.
    public override void Write(ReadOnlySpan<byte> buffer)
    {
        if (_isAlreadyEncrypted is null && (_isAlreadyEncrypted = buffer.StartsWith(EncryptedBackupFormat.Magic)) == false)
            file.Write(_encryptor.Header.Span);
        if (_isAlreadyEncrypted == true)
            file.Write(buffer);
        else
            WriteAll(_encryptor.AppendContent(buffer.ToArray()));
    }

    /// <summary>Writes the end of the file. Without it, the file counts as truncated.</summary>
    public void Complete()
    {
        if (_isAlreadyEncrypted == false)
            WriteAll(_encryptor.Finish());
    }

    protected override void Dispose(bool disposing)
    {
        if (disposing)
            _encryptor.Dispose();
        base.Dispose(disposing);
    }

    private void WriteAll(IEnumerable<ReadOnlyMemory<byte>> chunks)
    {
        foreach (ReadOnlyMemory<byte> chunk in chunks)
            file.Write(chunk.Span);
    }
}
