using System.Net;
using System.Text.RegularExpressions;
using RaftKv.Backups.Buckets;
using static RaftKv.Tests.Network.Buckets.MockBucket;

namespace RaftKv.Tests.Network.Buckets;

/// <summary>What the emulators do not do: scripted responses reach the real SDKs, without any socket.</summary>
public sealed class FailingServiceTests
{
    public static TheoryData<Service> Services => [Service.S3, Service.Azure];

    [Theory, MemberData(nameof(Services))]
    public async Task A_listing_survives_throttling_and_follows_an_empty_page(Service service)
    {
        Queue<HttpResponseMessage> script =
            new([Page(service, ["p/a"], "1"), Error(503, "SlowDown"), Page(service, [], "2"), Page(service, ["p/b"], null)]);
        List<string> tokens = [];
        IBackupTarget target = Target(service, (request, _) =>
        {
            tokens.Add(Regex.Match(request.RequestUri!.Query, @"(?:marker|continuation-token)=(\d)").Groups[1].Value);
            return Task.FromResult(script.Dequeue());
        });

        Assert.Equal(["a", "b"], await target.ListAsync(default));
        Assert.Equal(["", "1", "1", "2"], tokens);
    }

    [Theory, MemberData(nameof(Services))]
    public async Task A_throttled_write_is_retried_with_its_full_body_and_checksum(Service service)
    {
        List<(string Body, string Digest)> sent = [];
        IBackupTarget target = Target(service, async (request, token) =>
        {
            sent.Add((await request.Content!.ReadAsStringAsync(token), Convert.ToHexString(request.Content.Headers.ContentMD5!)));
            return sent.Count == 1 ? Error(503, "SlowDown") : new(service == Service.S3 ? HttpStatusCode.OK : HttpStatusCode.Created);
        });

        await target.WriteAsync("a", new MemoryStream("abc"u8.ToArray()), default);

        Assert.Equal(2, sent.Count);
        Assert.All(sent, static one => Assert.Contains("abc", one.Body, StringComparison.Ordinal));
        Assert.All(sent, static one => Assert.Equal("900150983CD24FB0D6963F7D28E17F72", one.Digest));
    }

    [Theory, MemberData(nameof(Services))]
    public async Task An_interrupted_response_is_retried_and_never_treated_as_a_short_file(Service service)
    {
        int broken = 1;
        IBackupTarget target = Target(service, (_, _) =>
        {
            StringContent body = new(broken-- > 0 ? "ab" : "abcd") { Headers = { ContentRange = new(0, 3, 4), ContentLength = 4 } };
            return Task.FromResult(new HttpResponseMessage(HttpStatusCode.PartialContent) { Content = body, Headers = { ETag = new("\"1\"") } });
        });

        using StreamReader reader = new(await target.OpenAsync("a", default));
        broken = int.MaxValue;

        Assert.Equal("abcd", await reader.ReadToEndAsync());
        await Assert.ThrowsAsync<IOException>(() => target.OpenAsync("a", default));
    }

    [Theory]
    [InlineData("", false)]
    [InlineData("\n  \n", false)]
    [InlineData("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n  ", false)]
    [InlineData("<html><body>Gateway</body></html>", false)]
    [InlineData("<Error><Code>InvalidPart</Code></Error>", false)]
    [InlineData("<CompleteMultipartUploadResult><Key>p/a</Key><ETag>\"1-2\"</ETag></CompleteMultipartUploadResult>", true)]
    public async Task A_multipart_upload_to_S3_is_saved_only_if_the_body_of_its_completion_says_so(string completion, bool isSaved)
    {
        bool isAborted = false;
        IBackupTarget target = Target(Service.S3, (request, _) =>
        {
            isAborted |= request.Method == HttpMethod.Delete;
            string body = request.Method != HttpMethod.Post ? ""
                : request.RequestUri!.Query.Contains("uploadId", StringComparison.Ordinal) ? completion
                : "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>";
            return Task.FromResult(new HttpResponseMessage { Content = new StringContent(body), Headers = { ETag = new("\"1\"") } });
        });

        Exception? failure = await Record.ExceptionAsync(() => target.WriteAsync("a", new MemoryStream(new byte[(5 << 20) + 1]), default));

        Assert.Equal((isSaved, !isSaved, !isSaved), (failure is null, failure is IOException, isAborted));
    }

    [Long]
    [Theory]
    [InlineData(Service.S3, false, "access is denied (AccessDenied)")]
    [InlineData(Service.Azure, false, "access is denied (AccessDenied)")]
    [InlineData(Service.S3, true, "made no progress")]
    [InlineData(Service.Azure, true, "made no progress")]
    public async Task A_failing_or_hanging_bucket_is_reported_and_tried_again_while_the_store_serves(Service service, bool hangs, string report)
    {
        int requests = 0;
        IBackupTarget target = Target(service, async (_, token) =>
        {
            Interlocked.Increment(ref requests);
            await Task.Delay(hangs ? Timeout.InfiniteTimeSpan : TimeSpan.Zero, TimeProvider.System, token);
            return Error(403, "AccessDenied");
        });
        TimeSpan brief = TimeSpan.FromMilliseconds(50);
        // A new store would be refused, because the bucket might have its backups.
        MemoryDirectory storage = new();
        await using (KeyValueStore first = await KeyValueStore.OpenAsync(new() { Storage = storage, RequestTimeout = Until.WaitLimit }))
            await first.PutAsync("k", "v");
        await using KeyValueStore store = await KeyValueStore.OpenAsync(new()
        {
            Storage = storage,
            RequestTimeout = Until.WaitLimit,
            StopTimeout = TimeSpan.FromSeconds(1),
            Backup = new() { Target = target, Interval = brief, Timeout = hangs ? brief : Until.WaitLimit },
        });

        await Until.True(
            async () => (await store.PutAsync("k", "v")).Revision > 0 && Volatile.Read(ref requests) >= 3 && store.BackupStatus!.Failure is not null,
            "the bucket has failed three times");

        Assert.Contains(report, store.BackupStatus!.Failure, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_failure_of_the_HTTP_client_is_reported_by_its_inner_exception()
    {
        IBackupTarget target = Target(
            Service.Azure, static (_, _) => throw new HttpRequestException("See inner exception.", new InvalidOperationException("No home.")));

        IOException failure = await Assert.ThrowsAsync<IOException>(() => target.ListAsync(default));

        Assert.EndsWith("/bucket/p: No home.", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_request_without_a_cancellation_token_still_times_out()
    {
        ManualTime time = new();
        BucketTarget target = (BucketTarget)Target(Service.S3, async (_, token) =>
        {
            time.Advance(TimeSpan.FromSeconds(100));
            await Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, token);
            return new HttpResponseMessage();
        });
        target.TimeProvider = time;

        IOException late = await Assert.ThrowsAsync<IOException>(() => target.ListAsync(default));

        Assert.Equal("Cannot list s3://bucket/p: the service did not respond within 100 s.", late.Message);
    }

    [Theory]
    [InlineData("s3://key:SECRET/x@bucket/a", "escape their special characters")]
    [InlineData("s3://key:SECRET?x@bucket/a", "escape their special characters")]
    [InlineData("s3://key:SECRET x@bucket:9000/a", "Backup:Folder is 's3://bucket:9000/a'.")]
    [InlineData("s3://SECRET@bucket/a", "must have the form s3://key:secret@bucket")]
    [InlineData("s3://bucket:9000/a", "add ?endpoint=")]
    [InlineData("s3://", "Backup:Folder is 's3://'.")]
    [InlineData("s3://bucket?secret=SECRET", "may only set region, endpoint and addressing")]
    [InlineData("s3://bucket?addressing=host", "must be path or virtual")]
    [InlineData("s3://bucket?endpoint=host:9000", "must begin with https://")]
    [InlineData("https://a.blob.core.windows.net/?sig=SECRET", "must have the form https://account.blob.core.windows.net/container/prefix")]
    [InlineData("https://a.blob.core.windows.net/c?sv=SECRET", "complete shared access signature")]
    [InlineData("azblob://container/a", "AZURE_STORAGE_CONNECTION_STRING")]
    public void A_malformed_URL_gets_one_error_without_its_secret(string url, string expected)
    {
        string mistake = Assert.Single(new KeyValueStoreOptions { DataDirectory = "data", Backup = new() { Folder = url } }.FindMistakes());

        Assert.Contains(expected, mistake, StringComparison.Ordinal);
        Assert.DoesNotContain("SECRET", mistake, StringComparison.Ordinal);
    }

    private static IBackupTarget Target(Service service, Func<HttpRequestMessage, CancellationToken, Task<HttpResponseMessage>> respond) =>
        Clients.Target(service, new Script(respond), "bucket", "p");

    private sealed class Script(Func<HttpRequestMessage, CancellationToken, Task<HttpResponseMessage>> respond) : HttpMessageHandler
    {
        protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken) =>
            respond(request, cancellationToken);
    }
}
