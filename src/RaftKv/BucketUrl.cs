using System.Diagnostics.CodeAnalysis;
using System.Reflection;

namespace RaftKv.Backups;

/// <summary>The URL of a bucket in place of a backup folder, and the package that serves it.</summary>
internal static class BucketUrl
{
    private const string S3 = "RaftKv.Backups.S3";
    private const string AzureBlobs = "RaftKv.Backups.AzureBlobs";

    /// <summary>Whether the text is meant as such a URL. It may be malformed.</summary>
    public static bool Is([NotNullWhen(true)] string? text) => text is not null && PackageOf(text) is not null;

    /// <summary>The text if it is not such a URL, and so must be a path; otherwise null.</summary>
    public static string? PathOrNull(string? text) => Is(text) ? null : text;

    /// <summary>What is wrong with a URL; null if nothing is, or if the text is not such a URL. No request is sent.</summary>
    public static string? Mistake(string setting, string? url)
    {
        if (!Is(url))
            return null;
        try
        {
            _ = Open(url);
            return null;
        }
        catch (ArgumentException wrong)
        {
            return $"{setting} is '{UrlText.RedactOne(url).Trim()}'. {wrong.Message}";
        }
    }

    /// <exception cref="ArgumentException">The URL is malformed, or its package is missing.</exception>
    public static IBackupTarget Open(string url)
    {
        string? package = PackageOf(url);
        // The names are constants, so trimming and native compilation keep these methods if the application references their packages.
        MethodInfo? create = package == S3
            ? Type.GetType($"{S3}.S3BackupTarget, {S3}")?.GetMethod("Create", [typeof(Uri)])
            : Type.GetType($"{AzureBlobs}.AzureBlobBackupTarget, {AzureBlobs}")?.GetMethod("Create", [typeof(Uri)]);
        if (create is null)
            throw new ArgumentException($"This URL needs the package {package}. Add it to the application.");
        return Uri.TryCreate(url, UriKind.Absolute, out Uri? parsed)
            ? create.CreateDelegate<Func<Uri, IBackupTarget>>()(parsed)
            : throw new ArgumentException("The URL is malformed. If it contains keys, escape their special characters, as in %2F for a slash.");
    }

    private static string? PackageOf(string text) => text.ToUpperInvariant().Split('/') switch
    {
        ["S3:", "", ..] => S3,
        ["AZBLOB:", "", ..] => AzureBlobs,
        ["HTTPS:" or "HTTP:", "", var host, ..] when host.Contains(".BLOB.", StringComparison.Ordinal) => AzureBlobs,
        _ => null,
    };
}
