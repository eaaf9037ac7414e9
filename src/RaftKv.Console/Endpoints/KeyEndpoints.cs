using System.Buffers.Text;
using System.Globalization;
using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using RaftKv.Transactions;
using RaftKv.WebConsole.Responses;

namespace RaftKv.WebConsole.Endpoints;

/// <summary>Browses, searches and edits keys, and shows their history. Reads use this member's local state, so they need no leader.</summary>
internal sealed class KeyEndpoints(KeyValueStore store, ConsoleRequestGuard guard)
{
    /// <summary>The longest value that is shown whole, in bytes.</summary>
    public const int DisplayedValueBytesMax = 64 * 1024;

    private const int KeysPerPage = 50;
    private const int VersionsPerPage = 20;
    private const int ValuePreviewBytes = 160;

    // Limits one search request to about 100 ms of work. The page then requests the next part, so that the user can cancel a long search.
    private const int KeysScannedPerSearchMax = 100_000;
    private const int SearchPageSize = 1000;

    public void Map(RouteGroupBuilder console)
    {
        console.MapGet("api/keys", guard.WrapReadHandler(ListAsync));
        console.MapGet("api/folder", guard.WrapReadHandler(ListFolderAsync));
        console.MapGet("api/key", guard.WrapAuditedReadHandler(GetAsync));
        console.MapGet("api/history", guard.WrapAuditedReadHandler(GetHistoryAsync));
        console.MapPost("api/key", guard.WrapWriteHandler(EditKeyAsync));
    }

    /// <summary>Reads bytes from the query string: UTF-8 text from <c>name</c>, or base64url from <c>nameId</c>.</summary>
    public static byte[] ReadQueryBytes(HttpRequest request, string name)
    {
        string? base64UrlValue = request.Query[name + "Id"];
        return base64UrlValue is null ? Encoding.UTF8.GetBytes(request.Query[name].ToString()) : Base64Url.DecodeFromChars(base64UrlValue);
    }

    private async Task ListAsync(HttpContext context)
    {
        KeyRange range = KeyRange.Prefix(ReadQueryBytes(context.Request, "prefix"));
        byte[] searchText = ReadQueryBytes(context.Request, "find");
        byte[] afterKey = ReadQueryBytes(context.Request, "after");
        if (afterKey.Length > 0)
        {
            byte[] startKey = [.. afterKey, 0];
            range = range.End is { } end ? KeyRange.Between(startKey, end) : KeyRange.From(startKey);
        }

        RangeOptions options = new() { Serializable = true, KeysOnly = true, PageSize = searchText.Length == 0 ? KeysPerPage + 1 : SearchPageSize };
        List<KeyResponse> matchingKeys = [];
        ReadOnlyMemory<byte> lastKey = default;
        bool hasMore = false;
        int scannedKeyCount = 0;
        // Even the names of confidential keys are hidden, because cache keys often contain tokens.
        IAsyncEnumerable<KeyValue> visiblePairs = (await guard.GetHiddenKeysAsync(context).ConfigureAwait(false)).VisibleSubranges(range)
            .ToAsyncEnumerable()
            .SelectMany(visibleRange => store.EnumerateAsync(visibleRange, options, context.RequestAborted));
        await foreach (KeyValue pair in visiblePairs.ConfigureAwait(false))
        {
            hasMore = matchingKeys.Count == KeysPerPage || scannedKeyCount == KeysScannedPerSearchMax;
            if (hasMore)
                break;
            scannedKeyCount++;
            lastKey = pair.Key;
            // Values are read one by one, as they may be large.
            if (pair.Key.Span.IndexOf(searchText) >= 0
                && await store.GetAsync(pair.Key, new ReadOptions { Serializable = true }, context.RequestAborted)
                    .ConfigureAwait(false) is { } pairWithValue)
                matchingKeys.Add(KeyResponse.Of(pairWithValue, ValuePreviewBytes));
        }
        KeyPageResponse response = new()
        {
            Items = matchingKeys,
            Next = hasMore ? Base64Url.EncodeToString(lastKey.Span) : null,
            Searched = scannedKeyCount,
        };
        await ConsoleRequestGuard.SendJsonAsync(context, response, ConsoleJsonContext.Default.KeyPageResponse).ConfigureAwait(false);
    }

    private async Task ListFolderAsync(HttpContext context)
    {
        ConfidentialKeyRanges hiddenKeys = await guard.GetHiddenKeysAsync(context).ConfigureAwait(false);
        KeyPageResponse response = await new KeyFolderLister(store, hiddenKeys, context.RequestAborted)
            .ListPageAsync(
                ReadQueryBytes(context.Request, "prefix"), ReadQueryBytes(context.Request, "after"), KeysPerPage,
                ValuePreviewBytes).ConfigureAwait(false);
        await ConsoleRequestGuard.SendJsonAsync(context, response, ConsoleJsonContext.Default.KeyPageResponse).ConfigureAwait(false);
    }

    private async Task GetAsync(HttpContext context)
    {
        byte[] key = ReadQueryBytes(context.Request, "key");
        await guard.RequireAccessToKeyAsync(context, key).ConfigureAwait(false);
        if (await store.GetAsync(key, new ReadOptions { Serializable = true }, context.RequestAborted).ConfigureAwait(false) is { } pair)
            await ConsoleRequestGuard.SendJsonAsync(
                context, KeyResponse.Of(pair, DisplayedValueBytesMax), ConsoleJsonContext.Default.KeyResponse).ConfigureAwait(false);
        else
            await ConsoleRequestGuard.SendErrorAsync(context, StatusCodes.Status404NotFound, "There is no such key.").ConfigureAwait(false);
    }

    private async Task GetHistoryAsync(HttpContext context)
    {
        byte[] key = ReadQueryBytes(context.Request, "key");
        await guard.RequireAccessToKeyAsync(context, key).ConfigureAwait(false);
        if (!long.TryParse(context.Request.Query["before"], CultureInfo.InvariantCulture, out long beforeRevision))
            beforeRevision = store.Status.Revision + 1;
        List<KeyResponse> versions = [];
        bool isCompacted = false;
        try
        {
            while (versions.Count < VersionsPerPage && beforeRevision > 1
                && await store.GetAsync(key, new ReadOptions { Serializable = true, Revision = beforeRevision - 1 }, context.RequestAborted)
                    .ConfigureAwait(false) is { } pair)
            {
                versions.Add(KeyResponse.Of(pair, ValuePreviewBytes));
                beforeRevision = pair.Version == 1 ? 0 : pair.ModRevision;
            }
        }
        catch (CompactedException)
        {
            isCompacted = true;
        }
        HistoryResponse response = new()
        {
            Items = versions,
            Before = versions.Count == VersionsPerPage && beforeRevision > 1 ? beforeRevision : null,
            IsCompacted = isCompacted,
        };
        await ConsoleRequestGuard.SendJsonAsync(context, response, ConsoleJsonContext.Default.HistoryResponse).ConfigureAwait(false);
    }

    private async Task EditKeyAsync(HttpContext context)
    {
        KeyEditRequest editRequest = await ConsoleRequestGuard.ReadBodyAsync(
            context, ConsoleJsonContext.Default.KeyEditRequest).ConfigureAwait(false);
        byte[] key = Base64Url.DecodeFromChars(editRequest.Key);
        await guard.RequireAccessToKeyAsync(context, key).ConfigureAwait(false);
        KeyRange range = KeyRange.Single(key);
        Operation operation = editRequest.Text is { } text
            ? Operation.Put(key, Encoding.UTF8.GetBytes(text), new PutOptions { KeepsLease = editRequest.Revision != 0 })
            : Operation.Delete(range);
        // Revision 0 would let the deletion of a missing key succeed.
        Compare[] conditions = editRequest.Deletes
            ? [Compare.ModRevision(range).Equal(editRequest.Revision), Compare.Version(range).Greater(0)]
            : [Compare.ModRevision(range).Equal(editRequest.Revision)];
        TransactionResult result = await store.TransactAsync(
            Transaction.When(conditions).Then(operation).Else(Operation.Range(range, new RangeOptions { KeysOnly = true })),
            context.RequestAborted).ConfigureAwait(false);
        if (result.Succeeded)
        {
            SuccessResponse response = new(editRequest.Deletes ? "The key was deleted." : "The value was saved.", result.Revision);
            await ConsoleRequestGuard.SendJsonAsync(context, response, ConsoleJsonContext.Default.SuccessResponse).ConfigureAwait(false);
            return;
        }
        string reason = result.Results[0] is RangeResult { Count: 0 } ? "The key does not exist. It has expired, or was deleted."
            : editRequest.Revision == 0 ? "The key already exists."
            : "The key was changed after you opened it.";
        await ConsoleRequestGuard.SendErrorAsync(context, StatusCodes.Status409Conflict, $"{reason} Nothing was written.").ConfigureAwait(false);
    }
}
