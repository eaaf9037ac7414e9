using System.Diagnostics.CodeAnalysis;

namespace RaftKv;

/// <summary>Detects paths that were not meant as a local folder, although the file system would accept them as one.</summary>
internal static class LocalPathValidator
{
    /// <summary>Returns an error message that includes the setting and the correction, or null if the path is a plain local path.</summary>
    public static string? FindError(string settingName, string? path)
    {
        if (string.IsNullOrWhiteSpace(path))
            return null;
        if (IsConnectionString(path))
            return $"{settingName} is a connection string, not a path. For backups, "
                + "set AZURE_STORAGE_CONNECTION_STRING and write azblob://container.";
        return DescribeProblem(path) is { } problem
            ? $"{settingName} is '{UrlRedactor.RedactUrl(path).ReplaceLineEndings("\\n")}', which {problem}."
            : null;
    }

    /// <summary>
    /// Checks a path in the same way, but accepts it if it exists, because an earlier release may have stored data under that literal name.
    /// </summary>
    /// <param name="settingName">The name of the setting.</param>
    /// <param name="path">Its value.</param>
    /// <param name="baseDirectory">The folder at which a relative path begins; empty for the current directory.</param>
    public static string? FindErrorUnlessExists(string settingName, string? path, string baseDirectory = "") =>
        FindError(settingName, path) is { } error && !Path.Exists(Path.Combine(baseDirectory, path!)) ? error : null;

    /// <summary>Returns a path that is safe to print. If the value is a URL or a connection string, its secret is removed.</summary>
    public static string? Redact(string? path) => path is null ? null : IsConnectionString(path) ? "…" : UrlRedactor.RedactUrl(path);

    /// <summary>Returns an error message if a backup folder would be lost together with the data directory, and otherwise null.</summary>
    public static string? FindBackupInsideDataError(string settingName, string? folder, string? dataDirectory) =>
        IsUsable(folder) && IsUsable(dataDirectory)
        && (IsInside(folder, dataDirectory) || IsInside(ResolveLinks(Path.GetFullPath(folder)), ResolveLinks(Path.GetFullPath(dataDirectory))))
            ? $"{settingName} is {folder}, which is inside the data directory {dataDirectory}, so the backups would be lost together with the data. "
                + "Use a folder on another disk or a bucket, and move any existing backups there."
            : null;

    private static bool IsUsable([NotNullWhen(true)] string? path) =>
        !string.IsNullOrWhiteSpace(path) && !path.Contains('\0', StringComparison.Ordinal);

    private static bool IsInside(string path, string folder) => Path.GetRelativePath(folder, path) is var relativePath
        && !Path.IsPathRooted(relativePath) && relativePath.Split(Path.DirectorySeparatorChar)[0] != "..";

    // A link in a cycle does not exist as a folder, so the recursion ends.
    private static string ResolveLinks(string fullPath)
    {
        if (Path.GetDirectoryName(Path.TrimEndingDirectorySeparator(fullPath)) is not { } parent)
            return fullPath;
        parent = ResolveLinks(parent);
        DirectoryInfo folder = new(Path.Combine(parent, Path.GetFileName(Path.TrimEndingDirectorySeparator(fullPath))));
        return folder is { Exists: true, LinkTarget: { } target } ? ResolveLinks(Path.GetFullPath(target, parent)) : folder.FullName;
    }

    private static string? DescribeProblem(string path)
    {
        if (path.Any(char.IsControl) || path.Trim().Length != path.Length || path[0] is '"' or '\'')
            return "has quotes, spaces or a line break around it. Remove them";
        string? reason = IsWindowsPath(path) ? OperatingSystem.IsWindows() ? null : "is a Windows path. Write a path that is valid on this operating "
            + "system"
            : LooksLikeRemoteLocation(path)
                ? "is a URL or a remote location, not a path. Only backups accept URLs, and only those of S3 (s3://) and Azure Blob "
                + "Storage. Mount the storage and write the path of the mount point"
            : NeedsShellExpansion(path) ? "begins with ~ or a variable, and only a shell expands those. Write the full path"
            : null;
        return reason is null ? null : $"{reason}, or write './{UrlRedactor.RedactUrl(path)}' if you mean a local folder of that name";
    }

    private static bool IsConnectionString(string path) =>
        path.Contains("AccountKey=", StringComparison.Ordinal) || path.Contains("SharedAccessSignature=", StringComparison.Ordinal);

    private static bool IsWindowsPath(string path) => path is ['\\', '\\', ..] || (path is [_, ':', '\\' or '/', ..] && char.IsAsciiLetter(path[0]));

    // Matches s3://bucket, host:/export and user@host:folder, but not a name with a time such as backup-12:00.
    private static bool LooksLikeRemoteLocation(string path) => path.Split('/', '\\') is [var firstSegment, .. var remainingSegments]
        && ((firstSegment is [_, .., ':'] && remainingSegments.Length > 0)
            || (firstSegment.IndexOf('@', StringComparison.Ordinal) is > 0 and var atSignIndex && firstSegment.IndexOf(':', atSignIndex) > 0));

    private static bool NeedsShellExpansion(string path) => path is ['~', ..] or ['$', _, ..] || (path[0] == '%' && path.IndexOf('%', 1) > 1);
}
