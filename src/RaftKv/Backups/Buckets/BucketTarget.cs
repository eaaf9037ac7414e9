using System.Net.Http.Headers;

namespace RaftKv.Backups.Buckets;

/// <summary>The base class of backup targets in object stores. Implements multipart uploads, range reads, timeouts and error messages.</summary>
/// <remarks>
/// The SDKs retry throttled and failed requests. Writes are unconditional, because each name is used only once. A conditional write would fail on
/// retry if its first attempt succeeded but the response was lost.
/// </remarks>
/// <param name="bucket">The bucket's URL for messages, without any secret.</param>
/// <param name="prefix">The folder in the bucket; may be empty.</param>
internal abstract class BucketTarget(string bucket, string prefix) : IBackupTarget
{
    // S3's minimum part size. S3 allows only 10,000 parts, so later parts are larger. That allows files of 500 GB.
    private const int PartBytes = 5 << 20;
    private const int PartsPerSize = 500;
    private const int CopyBytes = 64 * 1024;

    private const int ReadAttemptsMax = 3;

    // This is the only timeout that applies during a restore.
    private static readonly TimeSpan RequestTimeMax = TimeSpan.FromSeconds(100);

    internal TimeProvider Time { get; set; } = TimeProvider.System;

    /// <summary>The prefix of all object keys. It is empty or ends in a slash.</summary>
    protected string Prefix { get; } = prefix.Trim('/') is { Length: > 0 } folder ? folder + "/" : "";

    public async Task WriteAsync(string name, Stream content, CancellationToken cancellationToken)
    {
        using MemoryStream part = new();
        if (Fill(part, content, PartBytes))
            await UploadAsync(Prefix + name, Parts(part, content), cancellationToken).ConfigureAwait(false);
        else
            await PutAsync(Prefix + name, Bytes(part), cancellationToken).ConfigureAwait(false);
    }

    public Task<Stream> OpenAsync(string name, CancellationToken cancellationToken) =>
        RangeStream.OpenAsync((offset, buffer) => ReadAsync(Prefix + name, offset, buffer, cancellationToken));

    public async Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken)
    {
        List<string> names = [];
        string? next = null;
        // A page may be empty although more follow.
        do
        {
            (IEnumerable<string> keys, next) = await RequestAsync("list", token => ListPageAsync(next, token), cancellationToken)
                .ConfigureAwait(false);
            names.AddRange(keys.Select(key => key[Prefix.Length..]));
        }
        while (!string.IsNullOrEmpty(next));
        return names;
    }

    public Task DeleteAsync(string name, CancellationToken cancellationToken) => RemoveAsync(Prefix + name, cancellationToken);

    public override string ToString() => $"{bucket}/{Prefix}".TrimEnd('/');

    protected static MemoryStream AsStream(ArraySegment<byte> bytes) => new(bytes.Array!, bytes.Offset, bytes.Count, writable: false);

    /// <summary>Copies the response to a request for a range into the buffer, and returns the length of the whole object.</summary>
    protected static async Task<long> ReceiveAsync(
        Stream body, string? contentRange, long offset, Memory<byte> buffer, CancellationToken cancellationToken)
    {
        if (!ContentRangeHeaderValue.TryParse(contentRange, out ContentRangeHeaderValue? range) || range.From != offset || range.Length is null)
            throw new InvalidOperationException("The service did not return the requested range.");
        int count = (int)Math.Min(buffer.Length, range.Length.Value - offset);
        await body.ReadExactlyAsync(buffer[..count], cancellationToken).ConfigureAwait(false);
        return range.Length.Value;
    }

    /// <summary>Stores an object with one request.</summary>
    protected abstract Task PutAsync(string key, ArraySegment<byte> content, CancellationToken cancellationToken);

    /// <summary>Stores an object that appears only after its last part. Each part is valid until the next is read.</summary>
    protected abstract Task UploadAsync(string key, IEnumerable<ArraySegment<byte>> parts, CancellationToken cancellationToken);

    protected abstract Task RemoveAsync(string key, CancellationToken cancellationToken);

    /// <inheritdoc cref="ReceiveAsync"/>
    protected abstract Task<long> GetRangeAsync(string key, long offset, Memory<byte> buffer, CancellationToken cancellationToken);

    /// <summary>Lists keys directly below <see cref="Prefix"/>, and returns the token of the next page if there is one.</summary>
    protected abstract Task<(IEnumerable<string> Keys, string? Next)> ListPageAsync(string? page, CancellationToken cancellationToken);

    /// <summary>Returns the HTTP status and error code, or null if the exception does not represent a response from the service.</summary>
    protected abstract (int Status, string? Code)? ResponseOf(Exception failure);

    /// <summary>Sends one request with a deadline, and reports its failure in one sentence.</summary>
    /// <exception cref="FileNotFoundException">The object does not exist.</exception>
    /// <exception cref="IOException">The request failed for another reason.</exception>
    protected async Task<T> RequestAsync<T>(string verb, Func<CancellationToken, Task<T>> request, CancellationToken cancellationToken)
    {
        using CancellationTokenSource deadline = new(RequestTimeMax, Time);
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, deadline.Token);
        try
        {
            return await request(either.Token).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            cancellationToken.ThrowIfCancellationRequested();
            // The SDK's exception is left out, because it can quote the request and its signature.
            (int Status, string? Code)? response = ResponseOf(failure);
            string message = $"Cannot {verb} {this}: " + (deadline.IsCancellationRequested
                ? $"the service did not respond within {RequestTimeMax.TotalSeconds} s."
                : response is var (status, code) ? Explain(status, code) : $"{Cause(failure).TrimEnd('.')}.");
            throw response?.Code is "NoSuchKey" or "BlobNotFound" ? new FileNotFoundException(message) : new IOException(message);
        }
    }

    private static string Explain(int status, string? code) => (status, code) switch
    {
        (_, "NoSuchBucket") => "the bucket does not exist. Create it, or correct the URL.",
        (_, "ContainerNotFound") => "the container does not exist. Create it, or correct the URL.",
        (_, "NoSuchKey" or "BlobNotFound") => "the file does not exist.",
        (_, "PermanentRedirect" or "AuthorizationHeaderMalformed") => $"the request went to the wrong region ({code}). Set the bucket's region.",
        (401 or 403, _) => $"access is denied ({code}). Check the credentials, and that they may list, read, write and delete there.",
        (429 or 503, _) => $"the service is throttling requests or is unavailable ({status} {code}).",
        _ => $"the service responded with {status} {code}.",
    };

    private static string Cause(Exception failure) =>
        UrlText.Redact(((failure as AggregateException)?.InnerException ?? failure).Message.ReplaceLineEndings(" "));

    private static ArraySegment<byte> Bytes(MemoryStream part) => new(part.GetBuffer(), 0, (int)part.Length);

    // Returns whether the part is full. Most files are small, so the buffer grows as needed.
    private static bool Fill(MemoryStream part, Stream content, int bytes)
    {
        part.Position = 0;
        for (int read = 1; read > 0 && part.Position < bytes; part.Position += read)
        {
            int count = (int)Math.Min(CopyBytes, bytes - part.Position);
            part.SetLength(Math.Max(part.Length, part.Position + count));
            read = content.Read(part.GetBuffer(), (int)part.Position, count);
        }
        part.SetLength(part.Position);
        return part.Length == bytes;
    }

    private static IEnumerable<ArraySegment<byte>> Parts(MemoryStream part, Stream content)
    {
        for (int sent = 1; part.Length > 0; sent++)
        {
            yield return Bytes(part);
            _ = Fill(part, content, PartBytes * (1 + (sent / PartsPerSize)));
        }
    }

    private Task<long> ReadAsync(string key, long offset, Memory<byte> buffer, CancellationToken cancellationToken) => RequestAsync(
        "read from",
        async token =>
        {
            for (int attempt = 1; ; attempt++)
            {
                try
                {
                    return await GetRangeAsync(key, offset, buffer, token).ConfigureAwait(false);
                }
                catch (Exception empty) when (offset == 0 && ResponseOf(empty) is (416, _))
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
