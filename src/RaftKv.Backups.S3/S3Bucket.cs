using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using Amazon.S3;
using Amazon.S3.Model;
using RaftKv.Backups.Buckets;

namespace RaftKv.Backups.S3;

/// <summary>Implements a backup target's requests for S3.</summary>
internal sealed class S3Bucket(Lazy<IAmazonS3> client, string bucket, string prefix) : BucketTarget($"s3://{bucket}", prefix)
{
    private static readonly TimeSpan AbortTimeMax = TimeSpan.FromSeconds(5);

    protected override Task PutAsync(string key, ArraySegment<byte> content, CancellationToken cancellationToken) => RequestAsync(
        "write to",
        request => client.Value.PutObjectAsync(
            new() { BucketName = bucket, Key = key, InputStream = request.Body(content), MD5Digest = Digest(content), UseChunkEncoding = false },
            request.Token),
        cancellationToken);

    protected override async Task UploadAsync(string key, IEnumerable<ArraySegment<byte>> parts, CancellationToken cancellationToken)
    {
        string upload = (await RequestAsync(
            "write to", request => client.Value.InitiateMultipartUploadAsync(bucket, key, request.Token), cancellationToken)
            .ConfigureAwait(false)).UploadId;
        try
        {
            CompleteMultipartUploadRequest complete = new() { BucketName = bucket, Key = key, UploadId = upload, PartETags = [] };
            foreach ((int index, ArraySegment<byte> content) in parts.Index())
            {
                UploadPartRequest Part(Stream body) => new()
                {
                    BucketName = bucket, Key = key, UploadId = upload, PartNumber = index + 1,
                    InputStream = body, MD5Digest = Digest(content), UseChunkEncoding = false,
                };
                UploadPartResponse stored = await RequestAsync(
                    "write to", request => client.Value.UploadPartAsync(Part(request.Body(content)), request.Token), cancellationToken)
                    .ConfigureAwait(false);
                complete.PartETags.Add(new PartETag(index + 1, stored.ETag));
            }
            await RequestAsync("write to", request => client.Value.CompleteMultipartUploadAsync(complete, request.Token), cancellationToken)
                .ConfigureAwait(false);
        }
        catch
        {
            // S3 charges for the parts until the upload is aborted. If that fails too, the first failure is the one to report.
            using CancellationTokenSource deadline = new(AbortTimeMax, Time);
            Task abort = client.Value.AbortMultipartUploadAsync(bucket, key, upload, deadline.Token);
            await abort.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }
    }

    protected override Task RemoveAsync(string key, CancellationToken cancellationToken) =>
        RequestAsync("delete from", request => client.Value.DeleteObjectAsync(bucket, key, request.Token), cancellationToken);

    protected override async Task<long> GetRangeAsync(string key, long offset, Memory<byte> buffer, BucketRequest request)
    {
        GetObjectRequest get = new() { BucketName = bucket, Key = key, ByteRange = new ByteRange(offset, offset + buffer.Length - 1) };
        using GetObjectResponse response = await client.Value.GetObjectAsync(get, request.Token).ConfigureAwait(false);
        return await request.ReceiveAsync(response.ResponseStream, response.ContentRange, offset, buffer).ConfigureAwait(false);
    }

    protected override async Task<(IEnumerable<string> Keys, string? Next)> ListPageAsync(string? page, CancellationToken cancellationToken)
    {
        ListObjectsV2Request list = new() { BucketName = bucket, Prefix = Prefix, Delimiter = "/", ContinuationToken = page };
        ListObjectsV2Response response = await client.Value.ListObjectsV2Async(list, cancellationToken).ConfigureAwait(false);
        return (response.S3Objects?.Select(static file => file.Key) ?? [], response.NextContinuationToken);
    }

    protected override (int Status, string? Code)? ResponseOf(Exception failure) =>
        failure is AmazonS3Exception { StatusCode: not 0 } serviceError ? ((int)serviceError.StatusCode, serviceError.ErrorCode) : null;

    [SuppressMessage("Security", "CA5351", Justification = "The protocol's checksum against damage in transit.")]
    private static string Digest(ArraySegment<byte> content) => Convert.ToBase64String(MD5.HashData(content));
}
