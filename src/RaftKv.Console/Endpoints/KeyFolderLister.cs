using System.Buffers.Text;
using Microsoft.AspNetCore.Http;
using RaftKv.WebConsole.Responses;

namespace RaftKv.WebConsole.Endpoints;

/// <summary>
/// Lists the keys under a prefix, grouped into folders by slashes. It skips over each folder, so the cost does not grow with the store.
/// </summary>
internal sealed class KeyFolderLister(KeyValueStore store, ConfidentialKeys hidden, CancellationToken cancellationToken)
{
    private const int CountedKeysMax = 1000;
    private const int CountingPageSize = 128;

    /// <param name="prefix">The key prefix.</param>
    /// <param name="after">The last key or folder of the previous page, or empty for the first page.</param>
    /// <param name="entriesMax">The maximum number of keys and folders.</param>
    /// <param name="previewBytes">The maximum number of bytes to show of each value.</param>
    public async Task<KeyPageResponse> ReadAsync(byte[] prefix, byte[] after, int entriesMax, int previewBytes)
    {
        if (after.Length > 0 && !after.AsSpan().StartsWith(prefix))
        {
            throw new BadHttpRequestException(
                "The key at which the next page should start does not begin with the requested prefix. Reload the list.");
        }
        List<KeyResponse> keys = [];
        List<FolderDto> folders = [];
        int scannedKeyCount = 0;
        for (int entries = 0; ; entries++)
        {
            KeyValue? next = await EnumerateVisibleKeys(RemainingRange(prefix, after), pageSize: 1).FirstOrDefaultAsync(cancellationToken)
                .ConfigureAwait(false);
            if (next is null || entries == entriesMax)
            {
                string? continuationToken = next is null ? null : Base64Url.EncodeToString(after);
                return new KeyPageResponse { Items = keys, Folders = folders, Next = continuationToken, Searched = scannedKeyCount };
            }
            if (FolderOf(next.Key.Span, prefix) is { } folder)
            {
                int count = await EnumerateVisibleKeys(KeyRange.Prefix(folder), CountingPageSize).Take(CountedKeysMax + 1)
                    .CountAsync(cancellationToken).ConfigureAwait(false);
                folders.Add(new FolderDto(BytesPreviewDto.OfKey(folder), Math.Min(count, CountedKeysMax), count > CountedKeysMax, keys.Count));
                (after, scannedKeyCount) = (folder, scannedKeyCount + count);
                continue;
            }
            if (await store.GetAsync(next.Key, new ReadOptions { Serializable = true }, cancellationToken).ConfigureAwait(false) is { } pair)
                keys.Add(KeyResponse.Of(pair, previewBytes));
            (after, scannedKeyCount) = (next.Key.ToArray(), scannedKeyCount + 1);
        }
    }

    private static byte[]? FolderOf(ReadOnlySpan<byte> key, byte[] prefix) =>
        key[prefix.Length..].IndexOf((byte)'/') is >= 0 and var slash ? key[..(prefix.Length + slash + 1)].ToArray() : null;

    private static KeyRange RemainingRange(byte[] prefix, byte[] after)
    {
        KeyRange all = KeyRange.Prefix(prefix);
        if (after.Length == 0)
            return all;
        byte[] start = FolderOf(after, prefix) is { } folder ? [.. folder[..^1], '/' + 1] : [.. after, 0];
        return all.End is { } end ? KeyRange.Between(start, end) : KeyRange.From(start);
    }

    private IAsyncEnumerable<KeyValue> EnumerateVisibleKeys(KeyRange range, int pageSize)
    {
        RangeOptions options = new() { Serializable = true, KeysOnly = true, PageSize = pageSize };
        return hidden.VisibleSubranges(range).ToAsyncEnumerable().SelectMany(part => store.EnumerateAsync(part, options, cancellationToken));
    }
}
