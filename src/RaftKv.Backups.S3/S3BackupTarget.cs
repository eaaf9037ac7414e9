using System.Collections.Specialized;
using System.Diagnostics.CodeAnalysis;
using System.Web;
using Amazon;
using Amazon.Runtime;
using Amazon.S3;
using Amazon.SecurityToken;
using Amazon.SSO;
using Amazon.SSOOIDC;

namespace RaftKv.Backups.S3;

/// <summary>Creates backup targets in Amazon S3 or a compatible service.</summary>
/// <remarks>
/// Most applications only reference this package and set <see cref="BackupOptions.Folder"/> to a URL such as <c>s3://bucket/orders</c>.
/// </remarks>
public static class S3BackupTarget
{
    /// <summary>Creates a target that uses your own client. It sends no request yet.</summary>
    /// <param name="client">The client. The target does not dispose of it.</param>
    /// <param name="bucket">The name of an existing bucket.</param>
    /// <param name="prefix">The folder in the bucket; empty for its root.</param>
    public static IBackupTarget Create(IAmazonS3 client, string bucket, string prefix)
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentException.ThrowIfNullOrWhiteSpace(bucket);
        ArgumentNullException.ThrowIfNull(prefix);
        return new S3BucketTarget(new Lazy<IAmazonS3>(client), bucket, prefix);
    }

    /// <summary>Creates a target from a URL. It sends no request yet.</summary>
    /// <param name="url">
    /// <c>s3://bucket/prefix</c>, optionally with the query parameters <c>region</c>, <c>endpoint</c> and <c>addressing</c> (<c>path</c> or
    /// <c>virtual</c>). The SDK finds the credentials as usual, unless the URL has them: <c>s3://key:secret@bucket/prefix</c>.
    /// </param>
    /// <exception cref="ArgumentException">The URL has another form.</exception>
    // The SDK creates these by reflection when it assumes a role, or uses an SSO profile.
    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicConstructors, typeof(AmazonSecurityTokenServiceClient))]
    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicConstructors, typeof(AmazonSecurityTokenServiceConfig))]
    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicConstructors, typeof(AmazonSSOClient))]
    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicConstructors, typeof(AmazonSSOConfig))]
    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicConstructors, typeof(AmazonSSOOIDCClient))]
    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicConstructors, typeof(AmazonSSOOIDCConfig))]
    public static IBackupTarget Create(Uri url) => Create(url, null);

    /// <summary>Creates a target from a URL. A factory replaces the SDK's HTTP client.</summary>
    internal static IBackupTarget Create(Uri url, HttpClientFactory? httpClientFactory)
    {
        ArgumentNullException.ThrowIfNull(url);
        if (url is not { IsAbsoluteUri: true, Scheme: "s3", Host.Length: > 0, IsDefaultPort: true, Fragment: "" })
        {
            throw new ArgumentException(
                "The URL must have the form s3://bucket/prefix. For a service other than Amazon S3, add ?endpoint=https://host:port.");
        }
        NameValueCollection query = HttpUtility.ParseQueryString(url.Query);
        if (query.AllKeys.Any(key => key is not ("region" or "endpoint" or "addressing") || query.GetValues(key) is not [{ Length: > 0 }]))
            throw new ArgumentException("The URL's query may only set region, endpoint and addressing, each once.");
        (string? region, string? endpoint) = (query["region"], query["endpoint"]);
        if (endpoint is not null && !(Uri.TryCreate(endpoint, UriKind.Absolute, out Uri? serviceUrl) && serviceUrl.Scheme is "http" or "https"))
            throw new ArgumentException("The URL's endpoint must begin with https:// or http://.");
        if (query["addressing"] is not (null or "path" or "virtual"))
            throw new ArgumentException("The URL's addressing must be path or virtual.");
        BasicAWSCredentials? credentials = url.UserInfo.Split(':', 2) switch
        {
            [""] => null,
            [{ Length: > 0 } key, { Length: > 0 } secret] => new(Uri.UnescapeDataString(key), Uri.UnescapeDataString(secret)),
            _ => throw new ArgumentException(
                "Credentials in the URL must have the form s3://key:secret@bucket. Omit them to use the SDK's credentials."),
        };
        // Creating a client may query the instance's metadata, and fail. That must not delay or prevent the store's start.
        Lazy<IAmazonS3> client = new(
            () => CreateClient(region, endpoint, query["addressing"], credentials, httpClientFactory), LazyThreadSafetyMode.PublicationOnly);
        return new S3BucketTarget(client, url.Host, Uri.UnescapeDataString(url.AbsolutePath));
    }

    private static AmazonS3Client CreateClient(
        string? region, string? endpoint, string? addressing, AWSCredentials? credentials, HttpClientFactory? httpClientFactory)
    {
        // Uploads carry Content-MD5, which compatible services understand too, unlike the SDK's trailing checksums.
        AmazonS3Config config = new()
        {
            RequestChecksumCalculation = RequestChecksumCalculation.WHEN_REQUIRED,
            ResponseChecksumValidation = ResponseChecksumValidation.WHEN_REQUIRED,
            ForcePathStyle = addressing == "path",
            HttpClientFactory = httpClientFactory,
        };
        // The SDK's own settings, such as AWS_ENDPOINT_URL_S3, may name an endpoint too.
        if ((endpoint ?? config.ServiceURL) is { Length: > 0 } serviceUrl)
            (config.ServiceURL, config.ForcePathStyle, config.AuthenticationRegion) = (serviceUrl, addressing != "virtual", region);
        else if (region is not null)
            config.RegionEndpoint = RegionEndpoint.GetBySystemName(region);
        else if (config.RegionEndpoint is null)
            throw new InvalidOperationException("no region is configured. Set AWS_REGION, or add the parameter region to the URL.");
        return credentials is null ? new AmazonS3Client(config) : new AmazonS3Client(credentials, config);
    }
}
