using System.Buffers.Text;
using Microsoft.AspNetCore.Http;
using RaftKv.WebConsole.Responses;

namespace RaftKv.WebConsole.Endpoints;

/// <summary>
/// Lists the keys under a prefix, grouped into folders by slashes. It skips over each folder, so the cost does not grow with the store.
/// </summary>
internal sealed class KeyFolderLister(KeyValueStore store, ConfidentialKeyRanges hiddenKeys, CancellationToken cancellationToken)
{
    private const int KeysCountedPerFolderMax = 1000;
    private const int CountingPageSize = 128;

    /// <param name="prefix">The key prefix.</param>
    /// <param name="afterKey">The last key or folder of the previous page, or empty for the first page.</param>
    /// <param name="entriesMax">The maximum number of keys and folders.</param>
    /// <param name="previewBytes">The maximum number of bytes to show of each value.</param>
    public async Task<KeyPageResponse> ListPageAsync(byte[] prefix, byte[] afterKey, int entriesMax, int previewBytes)
    {
        if (afterKey.Length > 0 && !afterKey.AsSpan().StartsWith(prefix))
        {
            throw new BadHttpRequestException(
                "The start key of the next page is outside the requested prefix. Reload the list.");
        }
        List<KeyResponse> keys = [];
        List<FolderDto> folders = [];
        int scannedKeyCount = 0;
        for (int entryCount = 0; ; entryCount++)
        {
            KeyValue? nextPair = await EnumerateVisibleKeys(RemainingRange(prefix, afterKey), pageSize: 1).FirstOrDefaultAsync(cancellationToken)
                .ConfigureAwait(false);
            if (nextPair is null || entryCount == entriesMax)
            {
                string? continuationToken = nextPair is null ? null : Base64Url.EncodeToString(afterKey);
                return new KeyPageResponse { Items = keys, Folders = folders, Next = continuationToken, Searched = scannedKeyCount };
            }
            if (FolderOf(nextPair.Key.Span, prefix) is { } folder)
            {
                int count = await EnumerateVisibleKeys(KeyRange.Prefix(folder), CountingPageSize).Take(KeysCountedPerFolderMax + 1)
                    .CountAsync(cancellationToken).ConfigureAwait(false);
                folders.Add(new FolderDto(
                    BytesPreviewDto.OfKey(folder), Math.Min(count, KeysCountedPerFolderMax), count > KeysCountedPerFolderMax, keys.Count));
                (afterKey, scannedKeyCount) = (folder, scannedKeyCount + count);
                continue;
            }
            if (await store.GetAsync(nextPair.Key, new ReadOptions { Serializable = true }, cancellationToken).ConfigureAwait(false) is { } pair)
                keys.Add(KeyResponse.Of(pair, previewBytes));
            (afterKey, scannedKeyCount) = (nextPair.Key.ToArray(), scannedKeyCount + 1);
        }
    }

    private static byte[]? FolderOf(ReadOnlySpan<byte> key, byte[] prefix) =>
        key[prefix.Length..].IndexOf((byte)'/') is >= 0 and var slashIndex ? key[..(prefix.Length + slashIndex + 1)].ToArray() : null;

    private static KeyRange RemainingRange(byte[] prefix, byte[] afterKey)
    {
        KeyRange prefixRange = KeyRange.Prefix(prefix);
        if (afterKey.Length == 0)
            return prefixRange;
        byte[] start = FolderOf(afterKey, prefix) is { } folder ? [.. folder[..^1], '/' + 1] : [.. afterKey, 0];
        return prefixRange.End is { } end ? KeyRange.Between(start, end) : KeyRange.From(start);
    }

    private IAsyncEnumerable<KeyValue> EnumerateVisibleKeys(KeyRange range, int pageSize)
    {
        RangeOptions options = new() { Serializable = true, KeysOnly = true, PageSize = pageSize };
        return hiddenKeys.VisibleSubranges(range).ToAsyncEnumerable().SelectMany(
            visibleRange => store.EnumerateAsync(visibleRange, options, cancellationToken));
    }
}
