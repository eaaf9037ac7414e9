using System.Buffers;
using System.Net.ServerSentEvents;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using System.Text.Unicode;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace RaftKv.Hosting.Http;

/// <summary>Turns a feed into the server-sent events of one request.</summary>
internal static class FeedEventStream
{
    /// <summary>Yields the events, and ends normally whenever the consumer should reconnect.</summary>
    /// <remarks>An error status would stop a browser's EventSource permanently, and a later exception would be logged as unhandled.</remarks>
    public static async IAsyncEnumerable<SseItem<T?>> StreamAsync<T>(
        IAsyncEnumerable<FeedEvent> feed, HttpContext http, Func<FeedEvent, T?> toData,
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
        where T : class
    {
        CancellationToken stopping = http.RequestServices.GetService<IHostApplicationLifetime>()?.ApplicationStopping ?? default;
        using CancellationTokenSource endSource = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, http.RequestAborted, stopping);
        IAsyncEnumerator<FeedEvent> events = feed.GetAsyncEnumerator(endSource.Token);
        await using (events.ConfigureAwait(false))
        {
            while (!endSource.IsCancellationRequested && await TryMoveNextAsync(events, http, endSource.Token).ConfigureAwait(false))
            {
                FeedEvent next = events.Current;
                T? data = toData(next);
                if (data is not null || next.Kind is FeedEventKind.Reset or FeedEventKind.Progress)
                    yield return new SseItem<T?>(data, TypeOf(next.Kind)) { EventId = next.Cursor };
            }
        }
    }

    /// <summary>Asks nginx to pass each event on at once. By default it waits until its buffer is full.</summary>
    public static void DisableProxyBuffering(HttpResponse response)
    {
        if (!response.HasStarted)
            response.Headers.TryAdd("X-Accel-Buffering", "no");
    }

    /// <summary>The default data of an event.</summary>
    public static string ToJson(FeedEvent next)
    {
        ArrayBufferWriter<byte> buffer = new();
        using (Utf8JsonWriter json = new(buffer))
        {
            json.WriteStartObject();
            if (!next.Key.IsEmpty)
                json.WriteString("key", next.KeyText);
            json.WriteNumber("revision", next.Revision);
            if (next.Current is { } pair && Utf8.IsValid(pair.Value.Span))
                json.WriteString("value", pair.Value.Span);
            else if (next.Current is { } binaryPair)
                json.WriteBase64String("valueBase64", binaryPair.Value.Span);
            json.WriteEndObject();
        }
        return Encoding.UTF8.GetString(buffer.WrittenSpan);
    }

    private static async ValueTask<bool> TryMoveNextAsync(IAsyncEnumerator<FeedEvent> events, HttpContext http, CancellationToken endToken)
    {
        try
        {
            return await events.MoveNextAsync().ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (endToken.IsCancellationRequested)
        {
            return false;
        }
        catch (Exception failure) when (TransientFailureClassifier.IsOutage(failure) || TransientFailureClassifier.IsStoreClosed(failure))
        {
            HttpLog.FeedEnded(new GuardedLogger<KeyValueStore>(http.RequestServices), failure.Message);
            // A browser would reconnect over the same connection, and so reach this replica again behind a TCP load balancer.
            http.Features.Get<IConnectionLifetimeNotificationFeature>()?.RequestClose();
            return false;
        }
    }

    private static string TypeOf(FeedEventKind kind) => kind switch
    {
        FeedEventKind.Reset => "reset",
        FeedEventKind.Put => "put",
        FeedEventKind.Delete => "delete",
        _ => "progress",
    };
}
