using System.Collections.Specialized;
using System.Text;
using System.Web;

namespace RaftKv.Tests.Network.Buckets;

/// <summary>Responds to listings with the pages that a test chooses, and passes all other requests to a <see cref="MockBucket"/>.</summary>
/// <param name="service">The service whose protocol is spoken.</param>
/// <param name="files">The bucket's files.</param>
/// <param name="choosePage">Receives the position at which the requested page begins among the sorted names.</param>
internal sealed class PagedListing(Service service, IReadOnlyDictionary<string, byte[]> files, Func<int, PagedListing.Page> choosePage)
    : DelegatingHandler(Fill(new MockBucket(service), files))
{
    // Ends a listing that would otherwise never end.
    private const int RequestsMax = 2000;

    private readonly string[] _keys = [.. files.Keys.Select(static name => $"p/{name}").Order(StringComparer.Ordinal)];

    public int Requests { get; private set; }

    public IBackupTarget Target => field ??= Clients.Target(service, this, "bucket", "p");

    protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        NameValueCollection query = HttpUtility.ParseQueryString(request.RequestUri!.Query);
        if (query["prefix"] is null)
            return base.SendAsync(request, cancellationToken);
        if (++Requests > RequestsMax)
            return Task.FromResult(MockBucket.Error(400, "TooManyListings"));
        int position = (query["continuation-token"] ?? query["marker"]) is { } token
            ? int.Parse(token.Split('-')[0], null)
            : _keys.Count(key => string.CompareOrdinal(key, query["start-after"]) <= 0);
        Page page = choosePage(position);
        return Task.FromResult(new HttpResponseMessage { Content = new StringContent(page.Rewrite(ToXml(page)), Encoding.UTF8, "application/xml") });
    }

    private static MockBucket Fill(MockBucket bucket, IReadOnlyDictionary<string, byte[]> files)
    {
        foreach ((string name, byte[] bytes) in files)
            bucket.Files[name] = bytes;
        return bucket;
    }

    private string ToXml(Page page)
    {
        IEnumerable<string> keys = _keys.Take(Math.Max(0, page.Start)..Math.Max(0, page.End));
        keys = page.IsReversed ? keys.Reverse() : keys;
        bool isTruncated = page.End < _keys.Length;
        string? token = isTruncated && page.HasToken ? $"{Math.Max(0, page.End)}-{(page.IsTokenUnique ? Requests : 0)}" : null;
        return service == Service.S3
            ? $"<ListBucketResult><Name>bucket</Name><MaxKeys>{page.End - page.Start}</MaxKeys>"
                + $"<IsTruncated>{(isTruncated ? "true" : "false")}</IsTruncated>"
                + string.Concat(keys.Select(static key => $"<Contents><Key>{key}</Key></Contents>"))
                + $"{(token is null ? "" : $"<NextContinuationToken>{token}</NextContinuationToken>")}</ListBucketResult>"
            : "<EnumerationResults><Blobs>"
                + string.Concat(keys.Select(static key => $"<Blob><Name>{key}</Name><Properties><Etag>1</Etag></Properties></Blob>"))
                + $"</Blobs><NextMarker>{token}</NextMarker></EnumerationResults>";
    }

    /// <summary>A range of the sorted names. Its token leads to <paramref name="End"/>.</summary>
    internal sealed record Page(int Start, int End)
    {
        public bool HasToken { get; init; } = true;

        public bool IsTokenUnique { get; init; } = true;

        public bool IsReversed { get; init; }

        public Func<string, string> Rewrite { get; init; } = static xml => xml;
    }
}
