using System.Collections.Concurrent;
using RaftKv.Backups;
using RaftKv.Backups.Buckets;
using RaftKv.Backups.S3;
using RaftKv.Encryption;
using RaftKv.Node.Threads;

namespace RaftKv.Tests.Network.Buckets;

/// <summary>The locks, archive tiers, limits and slow links of real services, with the error codes that those services use.</summary>
public sealed class ServiceRuleTests
{
    [Theory]
    [Long]
    [InlineData(Service.S3, "SlowDown", 3)]
    [InlineData(Service.Azure, "ServerBusy", 6)]
    public async Task A_restore_keeps_retrying_after_the_SDK_gives_up(Service service, string code, int failures)
    {
        using MockBucket bucket = new(service);
        await (await OpenAsync(bucket)).DisposeAsync();
        bucket.Rule = (_, name) => IsFull(name) && Interlocked.Decrement(ref failures) >= 0 ? (503, code) : null;

        await using KeyValueStore restored = await RestoreAsync(bucket);

        Assert.Equal("v", (await restored.GetAsync("k"))!.ValueText);
        Assert.True(failures < 0);
    }

    [Theory]
    [InlineData(Service.S3, "ObjectLockedByBucketPolicy")]
    [InlineData(Service.Azure, "BlobImmutableDueToPolicy")]
    public async Task A_backup_file_that_is_locked_beyond_its_retention_fails_only_pruning(Service service, string code)
    {
        using MockBucket bucket = new(service);
        await using KeyValueStore store = await OpenAsync(bucket, fullMilliseconds: 100);
        string[] expired = [.. bucket.Files.Keys];
        bucket.Rule = (request, name) => request.Method == HttpMethod.Delete && !expired.Contains(name) ? (409, code) : null;

        await Until.True(
            async () => (await store.PutAsync("k", "v")).Revision > 0 && store.BackupStatus!.PruningFailure is not null
                && !expired.Any(bucket.Files.ContainsKey),
            "the files whose lock has expired are deleted");

        Assert.Null(store.BackupStatus!.Failure);
        Assert.EndsWith($"protects the file ({code}).", store.BackupStatus.PruningFailure, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(Service.S3, 403, "InvalidObjectState")]
    [InlineData(Service.Azure, 409, "BlobArchived")]
    public async Task An_archived_full_backup_fails_a_restore_and_is_replaced_by_the_leader(Service service, int status, string code)
    {
        using MockBucket bucket = new(service);
        await using KeyValueStore store = await OpenAsync(bucket);
        using MockBucket copy = new(service);
        foreach ((string name, byte[] bytes) in bucket.Files)
            copy.Files[name] = bytes;
        copy.Rule = bucket.Rule = (_, name) => IsFull(name) && copy.Files.ContainsKey(name) ? (status, code) : null;

        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => RestoreAsync(copy));
        await Until.True(
            async () => (await store.PutAsync("k", "v")).Revision > 0 && bucket.Files.Keys.Count(IsFull) == 2, "a new full backup is saved");

        Assert.Contains($"cannot be restored: it is in an archive tier ({code})", refusal.Message, StringComparison.Ordinal);
        await using KeyValueStore restored = await RestoreAsync(bucket);
        Assert.Equal("v", (await restored.GetAsync("k"))!.ValueText);
    }

    [Fact]
    public async Task The_error_for_a_service_that_needs_virtual_host_addressing_gives_a_working_fix()
    {
        using MockBucket bucket = new(Service.S3)
        {
            Rule = static (request, _) => request.RequestUri!.Host == "bucket.localhost" ? null : (403, "SecondLevelDomainForbidden"),
        };
        Task<IReadOnlyList<string>> ListAsync(string query) => S3BackupTarget.Create(
            new Uri($"s3://key:secret@bucket/p?region=r&endpoint=http://localhost:1{query}"), new Clients.Factory(bucket)).ListAsync(default);

        IOException refusal = await Assert.ThrowsAsync<TargetRefusedException>(() => ListAsync(""));

        Assert.EndsWith("Add addressing=virtual to the URL's query.", refusal.Message, StringComparison.Ordinal);
        Assert.Empty(await ListAsync("&addressing=virtual"));
    }

    [Theory]
    [InlineData(3L << 30, 0)]
    [InlineData(100L << 30, 100L << 30)]
    public async Task A_large_file_is_uploaded_in_at_most_ten_thousand_parts_of_equal_size(long bytes, long expectedBytes)
    {
        PartCounter target = new();
        BackupProgressContext.Current = new BackupProgressContext(static _ => { }, expectedBytes);

        await target.WriteAsync("a", new Blank(bytes), default);

        Assert.Equal(bytes, target.Sizes.Sum());
        Assert.InRange(target.Sizes.Count, 2, 10_000);
        Assert.All(target.Sizes[..^1], size => Assert.Equal(target.Sizes[0], size));
    }

    [Theory]
    [InlineData(Service.S3)]
    [InlineData(Service.Azure)]
    public async Task An_upload_over_a_slow_link_counts_as_progress_and_does_not_time_out(Service service)
    {
        const double BytesPerSecond = 250_000 / 8.0;
        ManualTime time = new();
        using MockBucket bucket = new(service);
        ((BucketTarget)bucket.Target).TimeProvider = time;
        BackupJob job = new(bucket.Target, BackupKeyRing.None, null!, new BlockingJobRunner(time));
        List<TimeSpan> stalls = [];
        bucket.Received = bytes =>
        {
            time.Advance(TimeSpan.FromSeconds(bytes / BytesPerSecond));
            stalls.Add(job.TimeSinceProgress);
        };

        job.Start(() => job.WriteAndVerifyFileAsync("a", [new byte[4 << 20]]));
        await job.Completion!;

        Assert.InRange(time.Now, BucketRequest.IdleTimeMax, TimeSpan.MaxValue);
        Assert.InRange(stalls.Max(), TimeSpan.Zero, new BackupOptions().Timeout);
    }

    [Fact]
    public async Task A_large_file_is_read_in_parallel_ranges_and_can_still_seek()
    {
        byte[] content = [.. Enumerable.Range(0, 7_000_000).Select(static at => (byte)(at % 251))];
        ConcurrentQueue<long> requested = [];
        await using Stream file = await RangeRequestStream.OpenAsync(
            (offset, buffer, _) =>
            {
                requested.Enqueue(offset);
                content.AsSpan((int)offset, (int)Math.Min(buffer.Length, content.Length - offset)).CopyTo(buffer.Span);
                return Task.FromResult<long>(content.Length);
            },
            default);
        byte[] start = new byte[3_000_000];
        using MemoryStream rest = new();

        await file.ReadExactlyAsync(start);
        long furthest = requested.Max();
        file.Seek(5, SeekOrigin.Begin);
        await file.CopyToAsync(rest);

        Assert.InRange(furthest, start.Length + (1 << 20), content.Length);
        Assert.True(content.AsSpan().StartsWith(start) && content.AsSpan(5).SequenceEqual(rest.ToArray()));
    }

    [Theory]
    [InlineData("Amazon.SSO.AmazonSSOClient, AWSSDK.SSO")]
    [InlineData("Amazon.SSOOIDC.AmazonSSOOIDCClient, AWSSDK.SSOOIDC")]
    public void The_package_includes_the_SDK_clients_needed_for_an_SSO_profile(string type) => Assert.NotNull(Type.GetType(type));

    private static bool IsFull(string name) => name.EndsWith(".full", StringComparison.Ordinal);

    private static async Task<KeyValueStore> OpenAsync(MockBucket bucket, int fullMilliseconds = 3_600_000)
    {
        KeyValueStore store = await KeyValueStore.OpenAsync(new()
        {
            Storage = new MemoryDirectory(),
            RequestTimeout = Until.WaitLimit,
            Backup = new()
            {
                Target = bucket.Target,
                Interval = TimeSpan.FromMilliseconds(30),
                FullInterval = TimeSpan.FromMilliseconds(fullMilliseconds),
                Keep = 1,
                Timeout = Until.WaitLimit,
            },
        });
        await store.PutAsync("k", "v");
        await Until.True(() => store.BackupStatus!.Revision == 2, "the key is saved");
        return store;
    }

    private static Task<KeyValueStore> RestoreAsync(MockBucket bucket) => KeyValueStore.OpenAsync(
        new() { Storage = new MemoryDirectory(), RequestTimeout = Until.WaitLimit, Restore = new() { Target = bucket.Target } });

    // Has a length, but leaves the reader's buffer as it is, so that gigabytes cost no time.
    private sealed class Blank(long bytes) : MemoryStream
    {
        public override bool CanSeek => false;

        public override int Read(byte[] buffer, int offset, int count)
        {
            count = (int)Math.Min(count, bytes);
            bytes -= count;
            return count;
        }
    }

    private sealed class PartCounter() : BucketTarget("s3://bucket", "")
    {
        public List<long> Sizes { get; } = [];

        protected override Task UploadMultipartAsync(string key, IEnumerable<ArraySegment<byte>> parts, CancellationToken cancellationToken)
        {
            Sizes.AddRange(parts.Select(static part => (long)part.Count));
            return Task.CompletedTask;
        }

        protected override Task PutAsync(string key, ArraySegment<byte> content, CancellationToken cancellationToken) =>
            throw new NotSupportedException();

        protected override Task DeleteObjectAsync(string key, CancellationToken cancellationToken) => throw new NotSupportedException();

        protected override Task<long> GetRangeAsync(string key, long offset, Memory<byte> buffer, BucketRequest request) =>
            throw new NotSupportedException();

        protected override Task<BucketPage> ListPageAsync(string? pageToken, string? startAfter, CancellationToken cancellationToken) =>
            throw new NotSupportedException();

        protected override (int Status, string? Code)? GetErrorResponse(Exception failure) => null;
    }
}
