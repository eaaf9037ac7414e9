namespace RaftKv.Cli.Tools;

/// <summary>Writes a large file atomically.</summary>
internal static class AtomicFile
{
    /// <summary>Writes the file durably. A failure leaves any existing file unchanged, and leaves no partial file.</summary>
    public static async Task WriteAsync(string path, Func<FileStream, Task> fill)
    {
        string part = path + ".part";
        FileStream file = PrivateFiles.Create(part);
        try
        {
            await using (file)
            {
                await fill(file).ConfigureAwait(false);
                PrivateFiles.Flush(file);
            }
            PrivateFiles.Move(part, path);
        }
        finally
        {
            BusyFiles.Delete(part);
        }
    }
}
