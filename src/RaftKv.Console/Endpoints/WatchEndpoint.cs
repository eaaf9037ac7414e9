using System.Text.Json;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using RaftKv.Watch;
using RaftKv.WebConsole.Answers;

namespace RaftKv.WebConsole.Endpoints;

/// <summary>Streams key changes as server-sent events.</summary>
internal sealed class WatchEndpoint(KeyValueStore store, ConsoleGate gate, CancellationToken stopping)
{
    private const int PreviewBytes = 160;
    private const int BatchBytes = 64 * 1024;

    private static readonly byte[] EventStart = "data: "u8.ToArray();
    private static readonly byte[] EventEnd = "\n\n"u8.ToArray();

    public void Map(RouteGroupBuilder console) => console.MapGet("api/watch", gate.Read(SendAsync));

    private async Task SendAsync(HttpContext context)
    {
        // End the stream at shutdown, so that an open page does not delay it.
        using CancellationTokenSource end = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted, stopping);
        KeyRange range = KeyRange.Prefix(KeyEndpoints.BytesOf(context.Request, "prefix"));
        ConfidentialKeys hidden = await gate.HiddenFromAsync(context).ConfigureAwait(false);
        IAsyncEnumerable<WatchBatch> changes = store.WatchAsync(range, new WatchOptions { BatchBytesMax = BatchBytes }, end.Token);
        context.Response.ContentType = "text/event-stream";
        try
        {
            await context.Response.Body.FlushAsync(end.Token).ConfigureAwait(false);
            await foreach (WatchBatch batch in changes.ConfigureAwait(false))
            {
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
    }

    private static ChangeAnswer Describe(WatchEvent change) => new(
        BytesAnswer.OfKey(change.Key.Span),
        change.Current is { } pair ? BytesAnswer.OfValue(pair.Value.Span, PreviewBytes) : null,
        change.Revision);
}
