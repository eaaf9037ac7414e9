using Azure.Identity;
using Azure.Storage.Blobs;

namespace RaftKv.Backups.AzureBlobs;

/// <summary>Creates backup targets in Azure Blob Storage.</summary>
/// <remarks>
/// Most applications only reference this package and set <see cref="BackupOptions.Folder"/> to a URL such as
/// <c>https://account.blob.core.windows.net/container/orders</c>.
/// </remarks>
public static class AzureBlobBackupTarget
{
    private const string ConnectionStringVariable = "AZURE_STORAGE_CONNECTION_STRING";

    /// <summary>Creates a target that uses your own client. It sends no request yet.</summary>
    /// <param name="container">The client of an existing container.</param>
    /// <param name="prefix">The folder in the container; empty for its root.</param>
    public static IBackupTarget Create(BlobContainerClient container, string prefix)
    {
        ArgumentNullException.ThrowIfNull(container);
        ArgumentNullException.ThrowIfNull(prefix);
        return new BlobContainerTarget(container, prefix);
    }

    /// <summary>Creates a target from a URL. It sends no request yet.</summary>
    /// <param name="url">
    /// <c>https://account.blob.core.windows.net/container/prefix</c> uses the shared access signature in its query, or else
    /// <see cref="DefaultAzureCredential"/>. <c>azblob://container/prefix</c> uses the environment variable <c>AZURE_STORAGE_CONNECTION_STRING</c>.
    /// </param>
    /// <exception cref="ArgumentException">The URL has another form, or the connection string is missing or malformed.</exception>
    public static IBackupTarget Create(Uri url)
    {
        ArgumentNullException.ThrowIfNull(url);
        // The default of five retries takes about as long as Backup:Timeout, which would hide the reason for a failure. The SDK's timeout
        // covers a whole upload, which a slow link can exceed. The target has its own, which counts only the time without progress.
        BlobClientOptions options = new() { Retry = { MaxRetries = 3, NetworkTimeout = Timeout.InfiniteTimeSpan } };
        if (url is { IsAbsoluteUri: true, Scheme: "azblob", Host.Length: > 0, IsDefaultPort: true, UserInfo: "", Query: "", Fragment: "" })
            return Create(CreateClient(url.Host, options), Uri.UnescapeDataString(url.AbsolutePath));
        if (url is not { IsAbsoluteUri: true, Scheme: "https" or "http", UserInfo: "", Fragment: "" }
            || url.AbsolutePath.Split('/', 3) is not [_, { Length: > 0 } containerName, .. var prefix])
        {
            throw new ArgumentException(
                "The URL must have the form https://account.blob.core.windows.net/container/prefix, or azblob://container/prefix.");
        }
        Uri containerUrl = new($"{url.GetLeftPart(UriPartial.Authority)}/{containerName}{url.Query}");
        BlobContainerClient container = url switch
        {
            _ when url.Query.Contains("sig=", StringComparison.Ordinal) => new(containerUrl, options),
            { Query: "", Scheme: "https" } => new(containerUrl, new DefaultAzureCredential(), options),
            _ => throw new ArgumentException("The URL must either contain a complete shared access signature, or use https and have no query."),
        };
        return Create(container, Uri.UnescapeDataString(string.Concat(prefix)));
    }

    private static BlobContainerClient CreateClient(string containerName, BlobClientOptions options)
    {
        try
        {
            return new BlobContainerClient(Environment.GetEnvironmentVariable(ConnectionStringVariable), containerName, options);
        }
        catch (Exception error) when (error is FormatException or ArgumentException)
        {
            // The SDK's message may quote a part of the secret.
            throw new ArgumentException(
                $"This URL needs a connection string in {ConnectionStringVariable}, but that variable is missing or malformed.");
        }
    }
}
