using System.Globalization;
using System.Text.Json;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using RaftKv.Watch;
using RaftKv.WebConsole.Answers;

namespace RaftKv.WebConsole.Endpoints;

/// <summary>Streams key changes as server-sent events.</summary>
/// <remarks>
/// The application authorizes only the start of a request. So a stream ends after <see cref="Lifetime"/>, and the browser must pass authorization
/// again. The browser resumes from the stream's last event ID, so it misses no change.
/// </remarks>
internal sealed class WatchEndpoint(KeyValueStore store, ConsoleGate gate, TimeProvider time, CancellationToken stopping)
{
    private const int PreviewBytes = 160;
    private const int BatchBytes = 64 * 1024;

    private static readonly TimeSpan Lifetime = TimeSpan.FromSeconds(30);
    private static readonly byte[] EventStart = "data: "u8.ToArray();
    private static readonly byte[] EventEnd = "\n\n"u8.ToArray();

    private readonly WatchResumptions _resumptions = new(time);

    public void Map(RouteGroupBuilder console) => console.MapGet("api/watch", gate.Read(SendAsync));

    private async Task SendAsync(HttpContext context)
    {
        using CancellationTokenSource expiry = new(Lifetime, time);
        // End the stream at shutdown, so that an open page does not delay it.
        using CancellationTokenSource end = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted, stopping);
        using CancellationTokenSource endOrExpiry = CancellationTokenSource.CreateLinkedTokenSource(end.Token, expiry.Token);
        bool resumes = long.TryParse(context.Request.Headers["Last-Event-ID"], NumberStyles.None, CultureInfo.InvariantCulture, out long sent);
        bool isRecorded = resumes && _resumptions.TryTake(context, sent);
        if (!resumes || sent < store.Status.CompactedRevision || sent is 0 or long.MaxValue)
            sent = store.Status.Revision;
        KeyRange range = KeyRange.Prefix(KeyEndpoints.BytesOf(context.Request, "prefix"));
        ConfidentialKeys hidden = await gate.HiddenFromAsync(context).ConfigureAwait(false);
        // The revision is 0 until the store has opened.
        WatchOptions options = new() { FromRevision = sent == 0 ? 0 : sent + 1, BatchBytesMax = BatchBytes };
        IAsyncEnumerable<WatchBatch> changes = store.WatchAsync(range, options, endOrExpiry.Token);
        if (!isRecorded)
            gate.RecordOpening(context);
        context.Response.ContentType = "text/event-stream";
        try
        {
            // Clear the ID. Otherwise the browser would send it again after a broken connection, and get changes twice.
            if (resumes)
                await context.Response.WriteAsync("id:\n\n", end.Token).ConfigureAwait(false);
            await context.Response.Body.FlushAsync(end.Token).ConfigureAwait(false);
            await foreach (WatchBatch batch in changes.ConfigureAwait(false))
            {
                expiry.Token.ThrowIfCancellationRequested();
                sent = batch.Events is [.., var last] ? last.Revision : sent;
                ChangesAnswer answer = new() { Items = [.. batch.Events.Where(change => !hidden.Contains(change.Key)).Select(Describe)] };
                if (answer.Items.Count == 0)
                    continue;
                await context.Response.Body.WriteAsync(EventStart, end.Token).ConfigureAwait(false);
                await JsonSerializer.SerializeAsync(context.Response.Body, answer, ConsoleJson.Default.ChangesAnswer, end.Token)
                    .ConfigureAwait(false);
                await context.Response.Body.WriteAsync(EventEnd, end.Token).ConfigureAwait(false);
                await context.Response.Body.FlushAsync(end.Token).ConfigureAwait(false);
            }
        }
        catch (Exception over) when (over is OperationCanceledException or ObjectDisposedException && end.IsCancellationRequested)
        {
            // The page was closed, or the application is stopping.
        }
        catch (OperationCanceledException) when (expiry.IsCancellationRequested)
        {
            _resumptions.Expect(context, sent);
            await context.Response.WriteAsync(FormattableString.Invariant($"retry: 250\nid: {sent}\n\n"), end.Token).ConfigureAwait(false);
        }
    }

    private static ChangeAnswer Describe(WatchEvent change) => new(
        BytesAnswer.OfKey(change.Key.Span),
        change.Current is { } pair ? BytesAnswer.OfValue(pair.Value.Span, PreviewBytes) : null,
        change.Revision);
}
