namespace RaftKv.Cli.Tools;

/// <summary>Creates the temporary folders and files of commands.</summary>
internal static class ScratchFolder
{
    /// <param name="purpose">A word for the folder's name.</param>
    /// <exception cref="IOException">The folder cannot be created, as in a container with a read-only root file system.</exception>
    public static DirectoryInfo Create(string purpose) => CreateOrExplain(() => Directory.CreateTempSubdirectory($"raftkv-{purpose}-"));

    /// <summary>Creates an unbuffered file that disappears when it is closed, even if the process is killed.</summary>
    /// <inheritdoc cref="Create"/>
    public static FileStream CreateFile(string purpose) =>
        CreateOrExplain(() => OwnerOnlyFiles.CreateTemporary(Path.GetTempPath(), $"raftkv-{purpose}"));

    private static T CreateOrExplain<T>(Func<T> create)
    {
        try
        {
            return create();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new IOException(
                $"Cannot create a temporary folder in {Path.GetTempPath()}: {e.Message.TrimEnd('.')}. Set the environment variable "
                + $"{(OperatingSystem.IsWindows() ? "TMP" : "TMPDIR")} to a writable folder with room for a copy of the data.", e);
        }
    }
}
