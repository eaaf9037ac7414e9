namespace RaftKv.Backups.Buckets;

/// <summary>The base class of backup targets in object stores. Implements multipart uploads, range reads and listings.</summary>
/// <remarks>
/// The SDKs retry throttled and failed requests. Writes are unconditional, because each name is used only once. A conditional write would fail on
/// retry if its first attempt succeeded but the response was lost.
/// </remarks>
/// <param name="bucketUrl">The bucket's URL for messages, without any secret.</param>
/// <param name="prefix">The folder in the bucket; may be empty.</param>
internal abstract class BucketTarget(string bucketUrl, string prefix) : IBackupTarget
{
    // S3 needs parts of at least 5 MiB and allows 10,000 of them. R2 also needs parts of equal size, so the size is computed from the file's expected
    // length. The parts grow only if a file is much longer than expected, which allows files of 500 GB.
    private const int PartBytesMin = 5 << 20;
    private const int PartBytesMax = 1 << 30;
    private const int PlannedPartCountMax = 5000;
    private const int EqualSizePartsMax = 6000;
    private const int PartsPerSizeIncrease = 80;
    private const int CopyBufferBytes = 64 * 1024;

    private const int ReadAttemptsMax = 3;

    internal TimeProvider TimeProvider { get; set; } = TimeProvider.System;

    /// <summary>The prefix of all object keys. It is empty or ends in a slash.</summary>
    protected string ObjectKeyPrefix { get; } = prefix.Trim('/') is { Length: > 0 } folder ? folder + "/" : "";

    public async Task WriteAsync(string name, Stream content, CancellationToken cancellationToken)
    {
        using MemoryStream part = new();
        long expectedBytes = content.CanSeek ? content.Length : BackupProgressContext.Current?.ExpectedBytes ?? 0;
        int partBytes = (int)Math.Clamp(expectedBytes / PlannedPartCountMax, PartBytesMin, PartBytesMax);
        if (FillPart(part, content, partBytes))
            await UploadMultipartAsync(ObjectKeyPrefix + name, ReadParts(part, content, partBytes), cancellationToken).ConfigureAwait(false);
        else
            await PutAsync(ObjectKeyPrefix + name, AsSegment(part), cancellationToken).ConfigureAwait(false);
    }

    public Task<Stream> OpenAsync(string name, CancellationToken cancellationToken) =>
        RangeRequestStream.OpenAsync(
            (offset, buffer, token) => ReadRangeWithRetriesAsync(ObjectKeyPrefix + name, offset, buffer, token), cancellationToken);

    public async Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken)
    {
        BucketListing listing = new($"Cannot list {this}");
        for ((string? Token, string? StartAfter)? next = (null, null); next is var (token, startAfter);)
        {
            next = listing.Add(await SendWithTimeoutAsync("list", request => ListPageAsync(token, startAfter, request.Token), cancellationToken)
                .ConfigureAwait(false));
        }
        return [.. listing.Keys.Where(key => key.StartsWith(ObjectKeyPrefix, StringComparison.Ordinal)).Select(key => key[ObjectKeyPrefix.Length..])];
    }

    public Task DeleteAsync(string name, CancellationToken cancellationToken) => DeleteObjectAsync(ObjectKeyPrefix + name, cancellationToken);

    public override string ToString() => $"{bucketUrl}/{ObjectKeyPrefix}".TrimEnd('/');

    /// <summary>Stores an object with one request.</summary>
    protected abstract Task PutAsync(string key, ArraySegment<byte> content, CancellationToken cancellationToken);

    /// <summary>Stores an object that appears only after its last part. Each part is valid until the next is read.</summary>
    protected abstract Task UploadMultipartAsync(string key, IEnumerable<ArraySegment<byte>> parts, CancellationToken cancellationToken);

    protected abstract Task DeleteObjectAsync(string key, CancellationToken cancellationToken);

    /// <inheritdoc cref="BucketRequest.ReadRangeResponseAsync"/>
    protected abstract Task<long> GetRangeAsync(string key, long offset, Memory<byte> buffer, BucketRequest request);

    /// <summary>Lists one page of the keys directly below <see cref="ObjectKeyPrefix"/>.</summary>
    /// <param name="pageToken">The previous page's token, or null.</param>
    /// <param name="startAfter">The key after which to begin. It is set only after a truncated page without a token.</param>
    /// <param name="cancellationToken">Cancels the request.</param>
    /// <exception cref="System.Xml.XmlException">The response is not a whole page.</exception>
    protected abstract Task<BucketPage> ListPageAsync(string? pageToken, string? startAfter, CancellationToken cancellationToken);

    /// <summary>Returns the HTTP status and error code, or null if the exception does not represent a response from the service.</summary>
    protected abstract (int Status, string? Code)? GetErrorResponse(Exception failure);

    /// <summary>Sends one request with a deadline, and reports its failure in one sentence.</summary>
    /// <exception cref="FileNotFoundException">The object does not exist.</exception>
    /// <exception cref="InvalidDataException">The object is archived.</exception>
    /// <exception cref="IOException">The request failed for another reason.</exception>
    protected async Task<T> SendWithTimeoutAsync<T>(string operationName, Func<BucketRequest, Task<T>> send, CancellationToken cancellationToken)
    {
        using BucketRequest request = new(TimeProvider, cancellationToken);
        try
        {
            T response = await send(request).ConfigureAwait(false);
            request.RestartIdleTimeouts();
            return response;
        }
        catch (Exception failure)
        {
            cancellationToken.ThrowIfCancellationRequested();
            string messagePrefix = $"Cannot {operationName} {this}";
            if (request.HasTimedOut)
                throw new IOException($"{messagePrefix}: the service did not respond within {BucketRequest.IdleTimeMax.TotalSeconds} s.");
            throw GetErrorResponse(failure) is var (status, code)
                ? BucketErrorMapper.FromResponse(messagePrefix, status, code)
                : BucketErrorMapper.FromClientFailure(messagePrefix, failure);
        }
    }

    private static ArraySegment<byte> AsSegment(MemoryStream part) => new(part.GetBuffer(), 0, (int)part.Length);

    // Returns whether the part is full. Most files are small, so the buffer grows as needed.
    private static bool FillPart(MemoryStream part, Stream content, int partBytes)
    {
        part.Position = 0;
        for (int bytesRead = 1; bytesRead > 0 && part.Position < partBytes; part.Position += bytesRead)
        {
            int count = (int)Math.Min(CopyBufferBytes, partBytes - part.Position);
            part.SetLength(Math.Max(part.Length, part.Position + count));
            bytesRead = content.Read(part.GetBuffer(), (int)part.Position, count);
        }
        part.SetLength(part.Position);
        return part.Length == partBytes;
    }

    private static IEnumerable<ArraySegment<byte>> ReadParts(MemoryStream part, Stream content, long partBytes)
    {
        for (int sentPartCount = 1; part.Length > 0; sentPartCount++)
        {
            yield return AsSegment(part);
            _ = FillPart(
                part, content,
                (int)Math.Min(PartBytesMax, partBytes * (1 + (Math.Max(0, sentPartCount - EqualSizePartsMax) / PartsPerSizeIncrease))));
        }
    }

    private Task<long> ReadRangeWithRetriesAsync(
        string key, long offset, Memory<byte> buffer, CancellationToken cancellationToken) => SendWithTimeoutAsync(
        "read from",
        async request =>
        {
            for (int attempt = 1; ; attempt++)
            {
                try
                {
                    return await GetRangeAsync(key, offset, buffer, request).ConfigureAwait(false);
                }
                catch (Exception error) when (offset == 0 && GetErrorResponse(error) is (416, _))
                {
                    return 0;
                }
                catch (IOException) when (attempt < ReadAttemptsMax)
                {
                    // Retry here: the S3 SDK does not retry if the connection breaks after the response headers.
                }
            }
        },
        cancellationToken);
}
