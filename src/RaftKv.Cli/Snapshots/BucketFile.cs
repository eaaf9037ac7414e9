using RaftKv.Backups;
using RaftKv.Cli.Tools;

namespace RaftKv.Cli.Snapshots;

/// <summary>A single snapshot in a bucket. It passes through a temporary file, because snapshots are written and examined with seeks.</summary>
internal sealed record BucketFile(IBackupTarget Folder, string Name)
{
    /// <summary>Returns the file that a URL names, or null if the URL ends in a bucket or a slash.</summary>
    public static BucketFile? FromUrl(string url)
    {
        Uri parsed = new(url);
        // In an HTTP URL, the first path segment is the container.
        if (parsed.AbsolutePath.EndsWith('/') || parsed.Segments.Length < (parsed.Scheme is "http" or "https" ? 3 : 2))
            return null;
        return new BucketFile(
            BucketUrl.Open(parsed.GetLeftPart(UriPartial.Authority) + string.Concat(parsed.Segments[..^1]) + parsed.Query),
            Uri.UnescapeDataString(parsed.Segments[^1]));
    }

    /// <summary>Uploads what a callback writes, atomically, and returns its length.</summary>
    public async Task<long> UploadAsync(Func<FileStream, Task> fill, CancellationToken cancellationToken)
    {
        DirectoryInfo scratch = ScratchFolder.Create("upload");
        try
        {
            string path = Path.Combine(scratch.FullName, "snapshot");
            await using (FileStream written = OwnerOnlyFiles.Create(path))
                await fill(written);
            await using FileStream content = File.OpenRead(path);
            await Folder.WriteAsync(Name, content, cancellationToken);
            return content.Length;
        }
        finally
        {
            scratch.Delete(recursive: true);
        }
    }

    /// <exception cref="IOException">There is no such file, or it cannot be read.</exception>
    public void Download(BackupReader folder, string path)
    {
        try
        {
            using FileStream copy = OwnerOnlyFiles.Create(path);
            folder.Copy(Name, copy);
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
