using System.Globalization;
using System.Net.ServerSentEvents;
using System.Text.Json;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using RaftKv.Hosting.Http;
using RaftKv.Watch;
using RaftKv.WebConsole.Responses;

namespace RaftKv.WebConsole.Endpoints;

/// <summary>Streams key changes as server-sent events.</summary>
/// <remarks>
/// The application authorizes only the start of a request. So a stream ends after <see cref="StreamLifetime"/>, and the browser must pass
/// authorization again. The browser resumes from the stream's last event ID, so it misses no change.
/// </remarks>
internal sealed class WatchEndpoint(KeyValueStore store, ConsoleRequestGuard guard, TimeProvider time, CancellationToken applicationStopping)
{
    private const int ValuePreviewBytes = 160;
    private const int WatchBatchBytesMax = 64 * 1024;

    private static readonly TimeSpan StreamLifetime = TimeSpan.FromSeconds(30);

    private readonly WatchResumptionTracker _resumptionTracker = new(time);

    public void Map(RouteGroupBuilder console) => console.MapGet("api/watch", guard.WrapReadHandler(StreamChangesAsync));

    private async Task StreamChangesAsync(HttpContext context)
    {
        using CancellationTokenSource expirySource = new(StreamLifetime, time);
        // End the stream at shutdown, so that an open page does not delay it.
        using CancellationTokenSource abortSource = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted, applicationStopping);
        using CancellationTokenSource abortOrExpiry = CancellationTokenSource.CreateLinkedTokenSource(abortSource.Token, expirySource.Token);
        bool isResuming = long.TryParse(
            context.Request.Headers["Last-Event-ID"], NumberStyles.None, CultureInfo.InvariantCulture, out long lastSentRevision);
        bool isAlreadyAudited = isResuming && _resumptionTracker.TryConsumeResumption(context, lastSentRevision);
        if (!isResuming || lastSentRevision < store.Status.CompactedRevision || lastSentRevision is 0 or long.MaxValue)
            lastSentRevision = store.Status.Revision;
        KeyRange range = KeyRange.Prefix(KeyEndpoints.ReadQueryBytes(context.Request, "prefix"));
        ConfidentialKeyRanges hiddenKeys = await guard.GetHiddenKeysAsync(context).ConfigureAwait(false);
        // The revision is 0 until the store has opened.
        WatchOptions options = new() { FromRevision = lastSentRevision == 0 ? 0 : lastSentRevision + 1, BatchBytesMax = WatchBatchBytesMax };
        IAsyncEnumerable<WatchBatch> changes = store.WatchAsync(range, options, abortOrExpiry.Token);
        if (!isAlreadyAudited)
            guard.AuditStreamStart(context);
        context.Response.ContentType = "text/event-stream";
        FeedEventStream.DisableProxyBuffering(context.Response);
        try
        {
            // Clear the ID. Otherwise the browser would send it again after a broken connection, and get changes twice.
            // SseFormatter cannot write an ID alone. It adds an empty data field, which the page would receive as a message.
            if (isResuming)
                await context.Response.WriteAsync("id:\n\n", abortSource.Token).ConfigureAwait(false);
            await context.Response.Body.FlushAsync(abortSource.Token).ConfigureAwait(false);
            await foreach (WatchBatch batch in changes.ConfigureAwait(false))
            {
                expirySource.Token.ThrowIfCancellationRequested();
                lastSentRevision = batch.Events is [.., var lastEvent] ? lastEvent.Revision : lastSentRevision;
                ChangesResponse response = new() { Items = [.. batch.Events.Where(change => !hiddenKeys.Contains(change.Key)).Select(ToChangeDto)] };
                if (response.Items.Count == 0)
                    continue;
                SseItem<string> message = new(JsonSerializer.Serialize(response, ConsoleJsonContext.Default.ChangesResponse));
                await SseFormatter.WriteAsync(AsyncEnumerable.Repeat(message, 1), context.Response.Body, abortSource.Token).ConfigureAwait(false);
                await context.Response.Body.FlushAsync(abortSource.Token).ConfigureAwait(false);
            }
        }
        catch (Exception error) when (error is OperationCanceledException or ObjectDisposedException && abortSource.IsCancellationRequested)
        {
            // The page was closed, or the application is stopping.
        }
        catch (OperationCanceledException) when (expirySource.IsCancellationRequested)
        {
            _resumptionTracker.ExpectResumption(context, lastSentRevision);
            await context.Response.WriteAsync(
                FormattableString.Invariant($"retry: 250\nid: {lastSentRevision}\n\n"), abortSource.Token).ConfigureAwait(false);
        }
    }

    private static KeyChangeDto ToChangeDto(WatchEvent change) => new(
        BytesPreviewDto.OfKey(change.Key.Span),
        change.Current is { } pair ? BytesPreviewDto.OfValue(pair.Value.Span, ValuePreviewBytes) : null,
        change.Revision);
}
