using System.Collections.Concurrent;
using System.Net;
using System.Net.Http.Headers;
using System.Text;

namespace RaftKv.Tests.Network.Buckets;

/// <summary>Responds to an SDK's requests for single-part objects below the prefix <c>p</c>, without any socket.</summary>
internal sealed class MockBucket(Service service) : HttpMessageHandler
{
    public ConcurrentDictionary<string, byte[]> Files { get; } = new();

    /// <summary>Receives each request and its file name, and may return an error instead of the normal response.</summary>
    public Func<HttpRequestMessage, string, (int Status, string Code)?> Rule { get; set; } = static (_, _) => null;

    /// <summary>Receives the number of bytes whenever a part of a request's body has arrived.</summary>
    public Action<int> Received { get; set; } = static _ => { };

    public IBackupTarget Target => field ??= Clients.Target(service, this, "bucket", "p");

    public static HttpResponseMessage Error(int status, string code) => new((HttpStatusCode)status)
    {
        Content = Xml($"<Error><Code>{code}</Code><Message>No.</Message></Error>"), Headers = { { "x-ms-error-code", code } },
    };

    public static HttpResponseMessage Page(Service service, IEnumerable<string> keys, string? next) => new()
    {
        Content = Xml(service == Service.S3
            ? $"<ListBucketResult>{string.Concat(keys.Select(static key => $"<Contents><Key>{key}</Key></Contents>"))}"
                + $"{(next is null ? "" : $"<NextContinuationToken>{next}</NextContinuationToken>")}</ListBucketResult>"
            : "<EnumerationResults><Blobs>"
                + string.Concat(keys.Select(static key => $"<Blob><Name>{key}</Name><Properties><Etag>1</Etag></Properties></Blob>"))
                + $"</Blobs><NextMarker>{next}</NextMarker></EnumerationResults>"),
    };

    protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        string name = request.RequestUri!.AbsolutePath.Split("/p/") is [_, var file] ? file : "";
        if (Rule(request, name) is var (status, code))
            return Error(status, code);
        if (name == "")
            return Page(service, Files.Keys.Select(static key => $"p/{key}"), null);
        if (request.Method == HttpMethod.Put)
        {
            using Upload body = new(Received);
            await request.Content!.CopyToAsync(body, cancellationToken);
            Files[name] = body.ToArray();
            return new(service == Service.S3 ? HttpStatusCode.OK : HttpStatusCode.Created);
        }
        if (request.Method == HttpMethod.Delete)
        {
            Files.TryRemove(name, out _);
            return new(service == Service.S3 ? HttpStatusCode.NoContent : HttpStatusCode.Accepted);
        }
        return Files.TryGetValue(name, out byte[]? bytes) ? Range(request, bytes) : Error(404, service == Service.S3 ? "NoSuchKey" : "BlobNotFound");
    }

    private static StringContent Xml(string body) => new(body, Encoding.UTF8, "application/xml");

    private static HttpResponseMessage Range(HttpRequestMessage request, byte[] bytes)
    {
        RangeItemHeaderValue range =
            (request.Headers.Range ?? RangeHeaderValue.Parse(request.Headers.GetValues("x-ms-range").Single())).Ranges.Single();
        (int first, int last) = ((int)range.From!, (int)Math.Min(range.To!.Value, bytes.Length - 1));
        ByteArrayContent body = new(bytes, first, last + 1 - first)
        {
            Headers = { ContentRange = new(first, last, bytes.Length), ContentLength = last + 1 - first },
        };
        return new(HttpStatusCode.PartialContent) { Content = body, Headers = { ETag = new("\"1\"") } };
    }

    private sealed class Upload(Action<int> received) : MemoryStream
    {
        public override void Write(byte[] buffer, int offset, int count)
        {
            received(count);
            base.Write(buffer, offset, count);
        }
    }
}
