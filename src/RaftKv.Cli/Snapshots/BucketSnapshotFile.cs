using RaftKv.Backups;
using RaftKv.Cli.Tools;

namespace RaftKv.Cli.Snapshots;

/// <summary>A single snapshot in a bucket. It passes through a temporary file, because snapshots are written and examined with seeks.</summary>
internal sealed record BucketSnapshotFile(IBackupTarget Folder, string Name)
{
    /// <summary>Returns the file that a URL names, or null if the URL ends in a bucket or a slash.</summary>
    public static BucketSnapshotFile? FromUrl(string url)
    {
        Uri uri = new(url);
        // In an HTTP URL, the first path segment is the container.
        if (uri.AbsolutePath.EndsWith('/') || uri.Segments.Length < (uri.Scheme is "http" or "https" ? 3 : 2))
            return null;
        return new BucketSnapshotFile(
            BucketUrlResolver.CreateBackupTarget(uri.GetLeftPart(UriPartial.Authority) + string.Concat(uri.Segments[..^1]) + uri.Query),
            Uri.UnescapeDataString(uri.Segments[^1]));
    }

    /// <summary>Uploads what a callback writes, atomically, and returns its length.</summary>
    public async Task<long> UploadAsync(Func<FileStream, Task> writeContent, CancellationToken cancellationToken)
    {
        DirectoryInfo scratchFolder = ScratchFolder.Create("upload");
        try
        {
            string path = Path.Combine(scratchFolder.FullName, "snapshot");
            await using (FileStream scratchFile = OwnerOnlyFiles.Create(path))
                await writeContent(scratchFile);
            await using FileStream content = File.OpenRead(path);
            await Folder.WriteAsync(Name, content, cancellationToken);
            return content.Length;
        }
        finally
        {
            scratchFolder.Delete(recursive: true);
        }
    }

    /// <exception cref="IOException">There is no such file, or it cannot be read.</exception>
    public void Download(BackupReader reader, string path)
    {
        try
        {
            using FileStream copy = OwnerOnlyFiles.Create(path);
            reader.CopyRawFile(Name, copy);
        }
        catch (InvalidDataException error)
        {
            throw new IOException($"{this} cannot be read: {error.Message}", error);
        }
        catch (FileNotFoundException)
        {
            throw new IOException($"{this} is neither a file nor a folder with backups. Check the URL.");
        }
    }

    public override string ToString() => $"{Folder}/{Name}";
}
