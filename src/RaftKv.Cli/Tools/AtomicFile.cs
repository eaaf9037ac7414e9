namespace RaftKv.Cli.Tools;

/// <summary>Writes a large file atomically.</summary>
internal static class AtomicFile
{
    /// <summary>Writes the file durably. A failure leaves any existing file unchanged, and leaves no partial file.</summary>
    public static async Task WriteAsync(string path, Func<FileStream, Task> writeContent)
    {
        string partialPath = path + ".part";
        FileStream file = OwnerOnlyFiles.Create(partialPath);
        try
        {
            await using (file)
            {
                await writeContent(file).ConfigureAwait(false);
                OwnerOnlyFiles.Flush(file);
            }
            OwnerOnlyFiles.MoveDurably(partialPath, path);
        }
        finally
        {
            RetryingFileOperations.Delete(partialPath);
        }
    }
}
