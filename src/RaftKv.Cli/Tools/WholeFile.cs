namespace RaftKv.Cli.Tools;

/// <summary>Writes a large file that is there whole or not at all.</summary>
internal static class WholeFile
{
    /// <summary>Writes it durably. After a failure a file that had the name before is still there, and nothing else.</summary>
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
