using System.Net.ServerSentEvents;
using Microsoft.AspNetCore.Diagnostics;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using RaftKv.Hosting.Http;

namespace RaftKv.Hosting;

/// <summary>Serves an embedded store or a client from an ASP.NET Core application.</summary>
public static class WebExtensions
{
    /// <summary>
    /// Registers an <see cref="IExceptionHandler"/> that turns the store's exceptions into problem details, with a status that tells the client
    /// whether to retry. It works with and without <c>UseExceptionHandler</c>, and leaves other exceptions alone.
    /// </summary>
    /// <param name="services">The application's services.</param>
    /// <remarks>
    /// The status is 503 with <c>Retry-After</c> if the call applied nothing and a retry can help, 504 if its outcome is unknown, 500 if it was
    /// applied, 507 if the store is full, and 400 or 413 for invalid input. It describes only the call that failed: the request's earlier writes
    /// stay. A response contains no keys or addresses.
    /// </remarks>
    public static IServiceCollection AddRaftKvExceptionHandler(this IServiceCollection services)
    {
        ArgumentNullException.ThrowIfNull(services);
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IExceptionHandler, StoreExceptionHandler>());
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IDeveloperPageExceptionFilter, StoreExceptionHandler>());
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IStartupFilter, StoreExceptionHandler>());
        return services.AddProblemDetails();
    }

    /// <summary>
    /// Returns a <see cref="FeedExtensions.ReadFeedAsync">feed</see> for <c>TypedResults.ServerSentEvents</c>. It resumes at the request's
    /// <c>Last-Event-ID</c>, and ends when the application stops or the store is unavailable, so that a browser reconnects.
    /// </summary>
    /// <param name="store">The store.</param>
    /// <param name="keys">
    /// The keys. The consumer receives all of their values, except for live settings and the keys of a <see cref="ConfidentialPrefix"/>. To send
    /// those, choose a range within their prefix.
    /// </param>
    /// <param name="http">The request.</param>
    /// <param name="options">The feed's options.</param>
    /// <returns>
    /// Events of the types <c>reset</c>, <c>put</c>, <c>delete</c> and <c>progress</c>. The data is a JSON object with <c>revision</c>, with
    /// <c>key</c> for a put or a delete, and with <c>value</c> as a string for a put.
    /// </returns>
    /// <exception cref="InvalidRequestException">An option is out of range, or a key is too long.</exception>
    public static IAsyncEnumerable<SseItem<string>> StreamFeedAsync(
        this IKeyValueStore store, KeyRange keys, HttpContext http, FeedOptions? options = null) =>
        FeedEventStream.StreamAsync(ReadFeed(store, keys, http, options), http, FeedEventStream.ToJson)!;

    /// <inheritdoc cref="StreamFeedAsync(IKeyValueStore, KeyRange, HttpContext, FeedOptions)" path="/summary|/exception"/>
    /// <typeparam name="T">The type of the events' data.</typeparam>
    /// <param name="store">The store.</param>
    /// <param name="keys">The keys. Confidential keys and live settings are omitted, unless the range lies within their prefix.</param>
    /// <param name="http">The request.</param>
    /// <param name="toData">Returns the data of a put or a delete, or null to omit the event.</param>
    /// <param name="options">The feed's options.</param>
    /// <returns>Events of the types <c>put</c> and <c>delete</c>, and without data of the types <c>reset</c> and <c>progress</c>.</returns>
    public static IAsyncEnumerable<SseItem<T?>> StreamFeedAsync<T>(
        this IKeyValueStore store, KeyRange keys, HttpContext http, Func<FeedEvent, T?> toData, FeedOptions? options = null)
        where T : class
    {
        ArgumentNullException.ThrowIfNull(toData);
        return FeedEventStream.StreamAsync(
            ReadFeed(store, keys, http, options), http, next => next.Kind is FeedEventKind.Put or FeedEventKind.Delete ? toData(next) : null);
    }

    private static IAsyncEnumerable<FeedEvent> ReadFeed(IKeyValueStore store, KeyRange keys, HttpContext http, FeedOptions? options)
    {
        ArgumentNullException.ThrowIfNull(http);
        IAsyncEnumerable<FeedEvent> feed =
            FeedExtensions.ValidateAndReadAsync(store, keys, http.Request.Headers["Last-Event-ID"], options, http.Abort, CancellationToken.None);
        ConfidentialKeyRanges hiddenKeys = FeedKeyFilter.FindHiddenKeys(http.RequestServices, store, keys);
        FeedEventStream.DisableProxyBuffering(http.Response);
        return feed.Where(next => !hiddenKeys.Contains(next.Key));
    }
}
