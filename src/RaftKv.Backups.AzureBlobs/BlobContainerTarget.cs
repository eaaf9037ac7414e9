using System.Xml;
using Azure;
using Azure.Storage;
using Azure.Storage.Blobs;
using Azure.Storage.Blobs.Models;
using Azure.Storage.Blobs.Specialized;
using RaftKv.Backups.Buckets;

namespace RaftKv.Backups.AzureBlobs;

/// <summary>Implements a backup target's requests for Azure Blob Storage.</summary>
internal sealed class BlobContainerTarget(BlobContainerClient container, string prefix)
    : BucketTarget(container.Uri.GetLeftPart(UriPartial.Path), prefix)
{
    private static UploadTransferValidationOptions ChecksumOptions => new() { ChecksumAlgorithm = StorageChecksumAlgorithm.MD5 };

    protected override Task PutAsync(string key, ArraySegment<byte> content, CancellationToken cancellationToken) => SendWithTimeoutAsync(
        "write to",
        request => container.GetBlockBlobClient(key)
            .UploadAsync(request.CreateBodyStream(content), new BlobUploadOptions { TransferValidation = ChecksumOptions }, request.Token),
        cancellationToken);

    // No cleanup is needed after a failure: uncommitted blocks are not listed, and the service discards them after a week.
    protected override async Task UploadMultipartAsync(string key, IEnumerable<ArraySegment<byte>> parts, CancellationToken cancellationToken)
    {
        BlockBlobClient blob = container.GetBlockBlobClient(key);
        BlockBlobStageBlockOptions options = new() { TransferValidation = ChecksumOptions };
        List<string> blockIds = [];
        foreach (ArraySegment<byte> part in parts)
        {
            // Block IDs are random, so that two uploads of the same name cannot commit each other's blocks.
            blockIds.Add(Convert.ToBase64String(Guid.NewGuid().ToByteArray()));
            await SendWithTimeoutAsync(
                "write to", request => blob.StageBlockAsync(blockIds[^1], request.CreateBodyStream(part), options, request.Token), cancellationToken)
                .ConfigureAwait(false);
        }
        await SendWithTimeoutAsync(
            "write to", request => blob.CommitBlockListAsync(blockIds, new CommitBlockListOptions(), request.Token), cancellationToken)
            .ConfigureAwait(false);
    }

    protected override Task DeleteObjectAsync(string key, CancellationToken cancellationToken) => SendWithTimeoutAsync(
        "delete from",
        request => container.DeleteBlobIfExistsAsync(key, DeleteSnapshotsOption.IncludeSnapshots, cancellationToken: request.Token),
        cancellationToken);

    protected override async Task<long> GetRangeAsync(string key, long offset, Memory<byte> buffer, BucketRequest request)
    {
        BlobDownloadOptions downloadOptions = new() { Range = new HttpRange(offset, buffer.Length) };
        using BlobDownloadStreamingResult response =
            await container.GetBlobClient(key).DownloadStreamingAsync(downloadOptions, request.Token).ConfigureAwait(false);
        return await request.ReadRangeResponseAsync(response.Content, response.Details.ContentRange, offset, buffer).ConfigureAwait(false);
    }

    // Only its token marks a page as truncated, so startAfter is never set.
    protected override async Task<BucketPage> ListPageAsync(string? pageToken, string? startAfter, CancellationToken cancellationToken)
    {
        Page<BlobHierarchyItem> response;
        try
        {
            response = await container.GetBlobsByHierarchyAsync(BlobTraits.None, BlobStates.None, "/", ObjectKeyPrefix, cancellationToken)
                .AsPages(pageToken).FirstAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (NullReferenceException)
        {
            // The SDK fails in this way for any other document, such as a proxy's page.
            throw new XmlException("The response is not a listing.");
        }
        return new BucketPage(
            [.. response.Values.Where(static item => item.IsBlob).Select(static item => item.Blob.Name)],
            [.. response.Values.Where(static item => item.IsPrefix).Select(static item => item.Prefix)],
            response.ContinuationToken,
            IsTruncated: !string.IsNullOrEmpty(response.ContinuationToken));
    }

    protected override (int Status, string? Code)? GetErrorResponse(Exception failure) =>
        failure is RequestFailedException { Status: not 0 } serviceError ? (serviceError.Status, serviceError.ErrorCode) : null;
}
