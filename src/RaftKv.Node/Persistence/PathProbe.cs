using System.Diagnostics.CodeAnalysis;

namespace RaftKv;

/// <summary>Tells a missing path from one that cannot be read. <c>File.Exists</c> and <c>Directory.Exists</c> return false for both.</summary>
internal static class PathProbe
{
    // ERROR_INVALID_NAME
    private const int WindowsInvalidName = unchecked((int)0x8007007B);

    /// <exception cref="IOException">The system cannot tell.</exception>
    /// <exception cref="UnauthorizedAccessException">This user may not look.</exception>
    public static bool FileExists(string path) => File.Exists(path) || ThrowUnlessReachable(path);

    /// <inheritdoc cref="FileExists"/>
    public static bool DirectoryExists([NotNullWhen(true)] string? path) =>
        // A path below the directory also reveals a link that cannot be followed.
        !string.IsNullOrEmpty(path) && (Directory.Exists(path) || ThrowUnlessReachable(path) || ThrowUnlessReachable(Path.Combine(path, "_")));

    private static bool IsImpossibleName(Exception error) =>
        error is ArgumentException or PathTooLongException or IOException { HResult: WindowsInvalidName };

    private static bool ThrowUnlessReachable(string path)
    {
        try
        {
            _ = File.GetAttributes(path);
            return false;
        }
        catch (Exception error) when (error is FileNotFoundException or DirectoryNotFoundException || IsImpossibleName(error))
        {
            return false;
        }
    }
}
