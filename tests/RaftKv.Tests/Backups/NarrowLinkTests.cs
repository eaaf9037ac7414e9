using RaftKv.Backups;
using RaftKv.Backups.Buckets;
using RaftKv.Encryption;
using RaftKv.Node.Threads;

namespace RaftKv.Tests.Backups;

/// <summary>Uploads through socket buffers or a proxy, which take a whole request at once and deliver it slowly.</summary>
public sealed class NarrowLinkTests
{
    private static readonly TimeSpan Timeout = new BackupOptions().Timeout;

    [Theory]
    [InlineData(5_500_000, 1_000_000)]
    [InlineData(5_500_000, 128_000)]
    [InlineData(2_000_000, 256_000)]
    public async Task An_upload_does_not_time_out_while_buffered_bytes_cross_a_narrow_link(int bytes, int bitsPerSecond)
    {
        BufferedBucket bucket = new(sent => TimeSpan.FromSeconds(8.0 * sent / bitsPerSecond));

        await bucket.SaveAsync(bytes);

        Assert.InRange(bucket.Stalls.Max(), TimeSpan.Zero, Timeout);
    }

    [Theory]
    [InlineData(1000, 101)]
    [InlineData(5_500_000, 450)]
    public async Task An_upload_to_a_service_that_hangs_times_out(int bytes, int seconds)
    {
        BufferedBucket bucket = new(_ => TimeSpan.FromSeconds(seconds));

        await Assert.ThrowsAsync<IOException>(() => bucket.SaveAsync(bytes));

        Assert.True(Assert.Single(bucket.Stalls) > Timeout);
    }

    private sealed class BufferedBucket(Func<int, TimeSpan> responseTime) : BucketTarget("s3://bucket", "")
    {
        private readonly ManualTime _time = new();
        private BackupJob? _job;

        /// <summary>For how long the job counted as stalled, just before each response.</summary>
        public List<TimeSpan> Stalls { get; } = [];

        public Task SaveAsync(int bytes)
        {
            (TimeProvider, _job) = (_time, new BackupJob(this, BackupKeyRing.None, null!, new BlockingJobRunner(_time)));
            _job.Start(() => WriteAsync("file", new MemoryStream(new byte[bytes]), default));
            return _job.Completion!;
        }

        protected override Task PutAsync(string key, ArraySegment<byte> content, CancellationToken cancellationToken) => SendWithTimeoutAsync(
            "write to",
            request =>
            {
                request.CreateBodyStream(content).CopyTo(Stream.Null);
                _time.Advance(responseTime(content.Count));
                Stalls.Add(_job!.TimeSinceProgress);
                request.Token.ThrowIfCancellationRequested();
                return Task.FromResult(true);
            },
            cancellationToken);

        protected override async Task UploadMultipartAsync(string key, IEnumerable<ArraySegment<byte>> parts, CancellationToken cancellationToken)
        {
            foreach (ArraySegment<byte> part in parts)
                await PutAsync(key, part, cancellationToken);
        }

        protected override Task DeleteObjectAsync(string key, CancellationToken cancellationToken) => throw new NotSupportedException();

        protected override Task<long> GetRangeAsync(string key, long offset, Memory<byte> buffer, BucketRequest request) =>
            throw new NotSupportedException();

        protected override Task<BucketPage> ListPageAsync(string? pageToken, string? startAfter, CancellationToken cancellationToken) =>
            throw new NotSupportedException();

        protected override (int Status, string? Code)? GetErrorResponse(Exception failure) => null;
    }
}
