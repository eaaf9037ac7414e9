namespace RaftKv.Cli.Tools;

/// <summary>Creates the temporary folders of commands.</summary>
internal static class ScratchFolder
{
    /// <param name="purpose">A word for the folder's name.</param>
    /// <exception cref="IOException">The folder cannot be created, as in a container with a read-only root file system.</exception>
    public static DirectoryInfo Create(string purpose)
    {
        try
        {
            return Directory.CreateTempSubdirectory($"raftkv-{purpose}-");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new IOException(
                $"Cannot create a temporary folder in {Path.GetTempPath()}: {e.Message.TrimEnd('.')}. Set the environment variable "
                + $"{(OperatingSystem.IsWindows() ? "TMP" : "TMPDIR")} to a writable folder with room for a copy of the data.", e);
        }
    }
}
