namespace RaftKv.Cli.Tools;

/// <summary>Writes a command's data to the path that the user gave: a regular file, a pipe or a device.</summary>
internal static class OutputFile
{
    /// <summary>Replaces a regular file atomically and durably, so a failure leaves it unchanged. Anything else is written in place.</summary>
    /// <returns>The number of bytes, and whether they went to a stream, which may be the standard output.</returns>
    public static async Task<(long Bytes, bool IsStream)> WriteAsync(
        string path, Func<Stream, Task> writeContent, CancellationToken cancellationToken)
    {
        if (Directory.Exists(path))
            throw new IOException($"{path} is a directory. Add a file name to the path.");
        if (OutputPathResolver.FindFileToReplace(path) is { } file)
            return (await ReplaceAsync(file, writeContent).ConfigureAwait(false), false);
        // Opening and writing a pipe block until its reader acts, and cannot be canceled.
        Task<long> writeTask = Task.Run(() => WriteInPlaceAsync(path, writeContent), cancellationToken);
        return (await writeTask.WaitAsync(cancellationToken).ConfigureAwait(false), true);
    }

    private static async Task<long> ReplaceAsync(string path, Func<Stream, Task> writeContent)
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
            return new FileInfo(path).Length;
        }
        finally
        {
            RetryingFileOperations.Delete(partialPath);
        }
    }

    private static async Task<long> WriteInPlaceAsync(string path, Func<Stream, Task> writeContent)
    {
        await using FileStream file = new(File.OpenHandle(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite), FileAccess.Write, 0);
        // A shell may have opened the file for appending.
        if (file.CanSeek)
            file.Seek(0, SeekOrigin.End);
        await using CountingStream counter = new(file);
        await writeContent(counter).ConfigureAwait(false);
        if (OutputPathResolver.IsOnDisk(path))
            OwnerOnlyFiles.Flush(file);
        return counter.BytesWritten;
    }

    private sealed class CountingStream(Stream destination) : SequentialStream
    {
        public long BytesWritten { get; private set; }

        public override bool CanWrite => true;

        public override void Write(ReadOnlySpan<byte> buffer)
        {
            destination.Write(buffer);
            BytesWritten += buffer.Length;
        }
    }
}
