using RaftKv.Backups;
using RaftKv.Cli.Directories;
using RaftKv.Cli.Settings;
using RaftKv.Cli.Tools;
using RaftKv.Encryption;

namespace RaftKv.Cli.Snapshots;

/// <summary>A command's input: a backup folder or a single file, on disk or in a bucket. A file is downloaded and decrypted first.</summary>
internal sealed class BackupSource(string location, bool isFolder, BackupKeyRing keyRing, DirectoryInfo? downloadFolder = null) : IDisposable
{
    private ExtractedBackupFile? _decryptedFile;

    /// <summary>A local path, or the URL of a folder.</summary>
    public string PathOrUrl => _decryptedFile?.Path ?? location;

    public bool IsFolder => isFolder;

    public BackupKeyRing KeyRing => keyRing;

    /// <summary>Whether it is a single plain file, although the command has a key.</summary>
    public bool IsUntrustedFile => _decryptedFile is null && keyRing.Distrusts(keyId: 0) && PathProbe.FileExists(location);

    /// <exception cref="SettingsException">It is one file of a backup chain, which cannot be used alone.</exception>
    public static BackupSource Open(string pathOrUrl, BackupKeyRing keyRing, CommandOutputWriter output, CancellationToken cancellationToken)
    {
        if (!BucketUrlResolver.IsBucketUrl(pathOrUrl))
        {
            if (PathProbe.DirectoryExists(pathOrUrl))
                return new BackupSource(pathOrUrl, isFolder: true, keyRing);
            RejectBackupChainFile(pathOrUrl, Path.GetFileName(pathOrUrl), () => Path.GetDirectoryName(Path.GetFullPath(pathOrUrl)));
            return new BackupSource(pathOrUrl, isFolder: false, keyRing)
            {
                _decryptedFile = ExtractedBackupFile.ExtractIfNeeded(pathOrUrl, pathOrUrl, keyRing),
            };
        }
        // Buckets have no directories, so a URL counts as a folder if any object has it as a prefix.
        if (BucketSnapshotFile.FromUrl(pathOrUrl) is not { } file
            || CreateReader(BucketUrlResolver.CreateBackupTarget(pathOrUrl), output, cancellationToken).ListFileNames().Count > 0)
            return new BackupSource(pathOrUrl, isFolder: true, keyRing);
        RejectBackupChainFile(file.ToString(), file.Name, file.Folder.ToString);
        DirectoryInfo downloadFolder = ScratchFolder.Create("download");
        try
        {
            string path = Path.Combine(downloadFolder.FullName, "snapshot");
            file.Download(CreateReader(file.Folder, output, cancellationToken), path);
            return new BackupSource(path, isFolder: false, keyRing, downloadFolder)
            {
                _decryptedFile = ExtractedBackupFile.ExtractIfNeeded(path, file.ToString(), keyRing),
            };
        }
        catch
        {
            downloadFolder.Delete(recursive: true);
            throw;
        }
    }

    /// <summary>Reports the progress and the retries of a restore on the error stream.</summary>
    public static RestoreProgressReporter CreateProgressReporter(CommandOutputWriter output) =>
        new(TimeProvider.System, step => output.WriteErrorLine($"The restore {step}."), output.WriteErrorLine);

    public static BackupReader CreateReader(IBackupTarget target, CommandOutputWriter output, CancellationToken cancellationToken) =>
        new(target, TimeProvider.System, CreateProgressReporter(output), cancellationToken);

    public void Dispose()
    {
        _decryptedFile?.Dispose();
        downloadFolder?.Delete(recursive: true);
    }

    private static void RejectBackupChainFile(string file, string name, Func<string?> getFolder)
    {
        if (BackupFileName.Parse(name) is not null)
            throw new SettingsException($"{file} is one file of a backup chain; specify its folder, {getFolder()}");
    }
}
