namespace RaftKv;

/// <summary>
/// Checks a setting that names a file with a key, a certificate or a secret. Users paste the file's content into such settings, and the error of a
/// failed read would print it.
/// </summary>
internal static class SecretFileValidator
{
    private const int PathLengthMax = 260;

    private static readonly string[] KnownFileExtensions = [".pem", ".key", ".crt", ".cer", ".crl", ".pub", ".txt"];

    /// <summary>
    /// Returns an error message if the file does not exist, and otherwise null. The message includes the value only if it is clearly a path.
    /// </summary>
    /// <param name="settingName">The name of the setting.</param>
    /// <param name="path">Its value, as the user wrote it. Null is accepted.</param>
    /// <param name="baseDirectory">The folder at which a relative path begins; empty for the current directory.</param>
    public static string? FindError(string settingName, string? path, string baseDirectory = "") =>
        path is null || File.Exists(Path.Combine(baseDirectory, path)) ? null
        : LooksLikePath(path, baseDirectory) ? $"{settingName} is '{path}', but that file does not exist or is not accessible."
        : $"{settingName} is not the path of an existing file. Write the file's path, not its content. The value is not shown, "
            + "as it may be a secret.";

    /// <summary>Returns the path if the file exists.</summary>
    /// <exception cref="FileNotFoundException">The file does not exist.</exception>
    public static string RequireExists(string settingName, string path) =>
        FindError(settingName, path) is { } error ? throw new FileNotFoundException(error) : path;

    // A slash alone does not prove a path, because Base64 contains slashes and may begin with one. The folder must exist and not be the root.
    private static bool LooksLikePath(string path, string baseDirectory) =>
        path.Length <= PathLengthMax && !path.Any(char.IsControl) && !path.Contains("-----", StringComparison.Ordinal)
        && (KnownFileExtensions.Contains(Path.GetExtension(path), StringComparer.OrdinalIgnoreCase)
            || (Path.GetDirectoryName(path) is { } folder && folder.Trim('/', '\\').Length > 0
                && Directory.Exists(Path.Combine(baseDirectory, folder))));
}
