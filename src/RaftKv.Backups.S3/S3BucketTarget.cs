using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using System.Xml;
using Amazon.S3;
using Amazon.S3.Model;
using RaftKv.Backups.Buckets;

namespace RaftKv.Backups.S3;

/// <summary>Implements a backup target's requests for S3.</summary>
internal sealed class S3BucketTarget(Lazy<IAmazonS3> client, string bucket, string prefix) : BucketTarget($"s3://{bucket}", prefix)
{
    private const int DefaultPageKeys = 1000;

    private static readonly TimeSpan AbortUploadTimeout = TimeSpan.FromSeconds(5);

    protected override Task PutAsync(string key, ArraySegment<byte> content, CancellationToken cancellationToken) => SendWithTimeoutAsync(
        "write to",
        request => client.Value.PutObjectAsync(
            new()
            {
                BucketName = bucket,
                Key = key,
                InputStream = request.CreateBodyStream(content),
                MD5Digest = ComputeMd5Base64(content),
                UseChunkEncoding = false,
            },
            request.Token),
        cancellationToken);

    protected override async Task UploadMultipartAsync(string key, IEnumerable<ArraySegment<byte>> parts, CancellationToken cancellationToken)
    {
        string uploadId = (await SendWithTimeoutAsync(
            "write to", request => client.Value.InitiateMultipartUploadAsync(bucket, key, request.Token), cancellationToken)
            .ConfigureAwait(false)).UploadId;
        try
        {
            CompleteMultipartUploadRequest completeRequest = new() { BucketName = bucket, Key = key, UploadId = uploadId, PartETags = [] };
            foreach ((int index, ArraySegment<byte> content) in parts.Index())
            {
                UploadPartRequest CreatePartRequest(Stream body) => new()
                {
                    BucketName = bucket, Key = key, UploadId = uploadId, PartNumber = index + 1,
                    InputStream = body, MD5Digest = ComputeMd5Base64(content), UseChunkEncoding = false,
                };
                UploadPartResponse partResponse = await SendWithTimeoutAsync(
                    "write to", request => client.Value.UploadPartAsync(CreatePartRequest(request.CreateBodyStream(content)), request.Token),
                    cancellationToken)
                    .ConfigureAwait(false);
                completeRequest.PartETags.Add(new PartETag(index + 1, partResponse.ETag));
            }
            await SendWithTimeoutAsync("write to", request => CompleteUploadAsync(completeRequest, request.Token), cancellationToken)
                .ConfigureAwait(false);
        }
        catch
        {
            // S3 charges for the parts until the upload is aborted. If that fails too, the first failure is the one to report.
            using CancellationTokenSource deadline = new(AbortUploadTimeout, TimeProvider);
            Task abortTask = client.Value.AbortMultipartUploadAsync(bucket, key, uploadId, deadline.Token);
            await abortTask.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }
    }

    protected override Task DeleteObjectAsync(string key, CancellationToken cancellationToken) =>
        SendWithTimeoutAsync("delete from", request => client.Value.DeleteObjectAsync(bucket, key, request.Token), cancellationToken);

    protected override async Task<long> GetRangeAsync(string key, long offset, Memory<byte> buffer, BucketRequest request)
    {
        GetObjectRequest getRequest = new() { BucketName = bucket, Key = key, ByteRange = new ByteRange(offset, offset + buffer.Length - 1) };
        using GetObjectResponse response = await client.Value.GetObjectAsync(getRequest, request.Token).ConfigureAwait(false);
        return await request.ReadRangeResponseAsync(response.ResponseStream, response.ContentRange, offset, buffer).ConfigureAwait(false);
    }

    protected override async Task<BucketPage> ListPageAsync(string? pageToken, string? startAfter, CancellationToken cancellationToken)
    {
        ListObjectsV2Request listRequest = new()
        {
            BucketName = bucket, Prefix = ObjectKeyPrefix, Delimiter = "/", ContinuationToken = pageToken, StartAfter = startAfter,
        };
        ListObjectsV2Response response = await client.Value.ListObjectsV2Async(listRequest, cancellationToken).ConfigureAwait(false);
        (string[] keys, List<string> subfolders) = ([.. response.S3Objects?.Select(static file => file.Key) ?? []], response.CommonPrefixes ?? []);
        // The SDK reads any other document, such as a proxy's page, as an empty last page. That would end the listing early.
        if ((pageToken ?? startAfter) is not null && keys.Length + subfolders.Count == 0
            && response is { Name: null, IsTruncated: null, NextContinuationToken: null })
            throw new XmlException("The response is not a listing.");
        // Without the flag, a full page may be followed by more.
        bool isFull = keys.Length + subfolders.Count >= (response.MaxKeys is > 0 and int keysMax ? keysMax : DefaultPageKeys);
        return new BucketPage(
            keys, subfolders, response.NextContinuationToken, response.IsTruncated ?? (isFull || response.NextContinuationToken is { Length: > 0 }));
    }

    protected override (int Status, string? Code)? GetErrorResponse(Exception failure) =>
        failure is AmazonS3Exception { StatusCode: not 0 } serviceError ? ((int)serviceError.StatusCode, serviceError.ErrorCode) : null;

    // S3 sends the status 200 before it assembles the parts, so only the body confirms the upload. The SDK also accepts an empty or foreign one.
    private async Task<string> CompleteUploadAsync(CompleteMultipartUploadRequest request, CancellationToken cancellationToken)
    {
        CompleteMultipartUploadResponse response = await client.Value.CompleteMultipartUploadAsync(request, cancellationToken).ConfigureAwait(false);
        return response.ETag ?? response.Key ?? throw new XmlException("The response does not confirm the upload.");
    }

    [SuppressMessage("Security", "CA5351", Justification = "The protocol's checksum against damage in transit.")]
    private static string ComputeMd5Base64(ArraySegment<byte> content) => Convert.ToBase64String(MD5.HashData(content));
}
