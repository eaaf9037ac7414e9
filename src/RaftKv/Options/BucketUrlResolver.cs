using System.Diagnostics.CodeAnalysis;
using System.Reflection;

namespace RaftKv.Backups;

/// <summary>Recognizes a bucket URL given as a backup folder, and loads the backup target from the matching package.</summary>
internal static class BucketUrlResolver
{
    private const string S3Package = "RaftKv.Backups.S3";
    private const string AzureBlobsPackage = "RaftKv.Backups.AzureBlobs";

    /// <summary>Whether the text looks like a bucket URL. It may still be malformed.</summary>
    public static bool IsBucketUrl([NotNullWhen(true)] string? text) => text is not null && PackageOf(text) is not null;

    /// <summary>Returns the text if it is a path, or null if it is a bucket URL.</summary>
    public static string? PathOrNull(string? text) => IsBucketUrl(text) ? null : text;

    /// <summary>Returns an error message for an invalid bucket URL, or null for a valid one or a path. Sends no request.</summary>
    public static string? GetValidationError(string settingName, string? url)
    {
        if (!IsBucketUrl(url))
            return null;
        try
        {
            _ = CreateBackupTarget(url);
            return null;
        }
        catch (ArgumentException error)
        {
            return $"{settingName} is '{UrlRedactor.RedactUrl(url).Trim()}'. {error.Message}";
        }
    }

    /// <exception cref="ArgumentException">The URL is malformed, or its package is missing.</exception>
    public static IBackupTarget CreateBackupTarget(string url)
    {
        string? package = PackageOf(url);
        // The names are constants, so trimming and native compilation keep these methods if the application references their packages.
        MethodInfo? factoryMethod = package == S3Package
            ? Type.GetType($"{S3Package}.S3BackupTarget, {S3Package}")?.GetMethod("Create", [typeof(Uri)])
            : Type.GetType($"{AzureBlobsPackage}.AzureBlobBackupTarget, {AzureBlobsPackage}")?.GetMethod("Create", [typeof(Uri)]);
        if (factoryMethod is null)
            throw new ArgumentException($"This URL needs the package {package}. Add it to the application.");
        return Uri.TryCreate(url, UriKind.Absolute, out Uri? uri)
            ? factoryMethod.CreateDelegate<Func<Uri, IBackupTarget>>()(uri)
            : throw new ArgumentException("The URL is malformed. If it contains keys, escape their special characters, as in %2F for a slash.");
    }

    private static string? PackageOf(string text) => text.ToUpperInvariant().Split('/') switch
    {
        ["S3:", "", ..] => S3Package,
        ["AZBLOB:", "", ..] => AzureBlobsPackage,
        ["HTTPS:" or "HTTP:", "", var host, ..] when host.Contains(".BLOB.", StringComparison.Ordinal) => AzureBlobsPackage,
        _ => null,
    };
}
