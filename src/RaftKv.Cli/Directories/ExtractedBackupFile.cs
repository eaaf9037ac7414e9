using RaftKv.Backups;
using RaftKv.Cli.Tools;
using RaftKv.Encryption;
using RaftKv.EtcdFiles;

namespace RaftKv.Cli.Directories;

/// <summary>
/// The content of an encrypted file or of a backup chain's full backup, in a private temporary folder. Commands need the copy because they seek in
/// the file.
/// </summary>
internal sealed class ExtractedBackupFile : IDisposable
{
    private const string OriginalNameHint = "A file of a backup chain can be read only under its original name.";

    private readonly DirectoryInfo _folder = ScratchFolder.Create("unwrapped");

    private ExtractedBackupFile()
    {
    }

    public string Path => System.IO.Path.Combine(_folder.FullName, "backup");

    /// <summary>Why the copy ends early, or null if it is complete.</summary>
    public string? DamageReason { get; private set; }

    private static ReadOnlySpan<byte> UnencryptedChainMagic => "RKBK\u0001"u8;

    /// <summary>Copies and verifies the content. Returns null if there is no such file, or if it can be read as it is.</summary>
    /// <param name="path">The file.</param>
    /// <param name="displayName">What messages call the file.</param>
    /// <param name="keyRing">The keys to choose from.</param>
    /// <param name="allowPartial">Whether to return the content that precedes any damage, if that is the start of a store's backup.</param>
    /// <exception cref="IOException">The file is truncated, damaged, packed or renamed, or holds only changes.</exception>
    /// <exception cref="RaftKvException">The file needs another key.</exception>
    public static ExtractedBackupFile? ExtractIfNeeded(string path, string displayName, BackupKeyRing keyRing, bool allowPartial = false)
    {
        if (!PathProbe.FileExists(path))
            return null;
        BackupFileName? chainFileName = BackupFileName.Parse(System.IO.Path.GetFileName(path));
        if (chainFileName is { IsFullBackup: false })
        {
            throw new IOException(
                $"{displayName} holds only changes, so it is not a full backup. Specify a .full file, or verify the whole backup chain "
                + $"with raftkv snapshot status {System.IO.Path.GetDirectoryName(System.IO.Path.GetFullPath(path))}");
        }
        using FileStream file = File.OpenRead(path);
        if (file.CanSeek)
            PackedFileDetector.ThrowIfPacked(file.SafeFileHandle, displayName);
        try
        {
            return chainFileName is null ? DecryptIfEncrypted(file, displayName, keyRing, allowPartial) : ExtractToTemporaryFile(allowPartial, copy =>
            {
                foreach (ReadOnlyMemory<byte> piece in BackupFileCodec.DecodeAndVerify(chainFileName, file, keyRing))
                    copy.Write(piece.Span);
            });
        }
        catch (InvalidDataException damage)
        {
            throw new IOException(
                $"{displayName} cannot be {(chainFileName is null ? "decrypted" : "read")}: {damage.Message}. {OriginalNameHint} "
                + "If it was not renamed, use another copy of the file, or another backup.", damage);
        }
    }

    public void Dispose() => _folder.Delete(recursive: true);

    private static ExtractedBackupFile? DecryptIfEncrypted(FileStream file, string displayName, BackupKeyRing keyRing, bool allowPartial)
    {
        using DecryptingStream content = new(file, EncryptedBackupFormat.StandaloneBackupName, keyRing, displayName);
        if (content.KeyId != 0)
            return ExtractToTemporaryFile(allowPartial, content.CopyTo);
        if (!file.CanSeek)
            throw new IOException($"{displayName} is a pipe, and a backup must be read more than once. Save it to a file, and specify that file.");
        Span<byte> leadingBytes = stackalloc byte[UnencryptedChainMagic.Length];
        return leadingBytes[..content.ReadAtLeast(leadingBytes, leadingBytes.Length, throwOnEndOfStream: false)].SequenceEqual(UnencryptedChainMagic)
            ? throw new IOException($"{displayName} was renamed. {OriginalNameHint}")
            : null;
    }

    private static ExtractedBackupFile ExtractToTemporaryFile(bool allowPartial, Action<Stream> writeContent)
    {
        ExtractedBackupFile copy = new();
        try
        {
            using FileStream content = OwnerOnlyFiles.Create(copy.Path);
            writeContent(content);
            return copy;
        }
        catch (Exception e)
        {
            if (allowPartial && e is InvalidDataException && BackupFileDirectoryAdapter.IsStoreBackup(copy.Path))
            {
                copy.DamageReason = e.Message;
                return copy;
            }
            copy.Dispose();
            throw;
        }
    }
}
