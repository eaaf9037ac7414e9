using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.Options;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Gateway;
using RaftKv.Etcd.Memory;

namespace RaftKv.Etcd.Calls;

/// <summary>Serves the API as JSON over HTTP: the same services, reached by paths below <c>/v3/</c>.</summary>
internal sealed class JsonGateway(
    CallGate gate, RequestMemoryLimiter memoryLimiter, BrowserRequestPolicy browserPolicy, IOptions<EtcdApiOptions> options, TimeProvider time)
{
    private const int MessageOverheadBytes = 512 * 1024;

    // Other HTTP methods that are accepted. etcd accepts only POST, but many examples use these. No other GET is allowed, because a link or an image
    // in a web page could send it.
    private static readonly (string Method, string Path)[] NonPostRoutes =
        [("PUT", "kv/put"), ("GET", "kv/range"), ("DELETE", "kv/delete"), ("DELETE", "kv/deleterange")];

    private readonly Dictionary<string, Func<HttpContext, Task>> _handlersByPath = [];

    /// <summary>Adds a unary call.</summary>
    /// <param name="grpcMethodPath">The method's path in gRPC.</param>
    /// <param name="call">The service's method.</param>
    /// <param name="jsonPaths">The paths below <c>/v3/</c>.</param>
    public void Add<TRequest, TResponse>(string grpcMethodPath, Func<TRequest, ServerCallContext, Task<TResponse>> call, params string[] jsonPaths)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse> =>
        Add(jsonPaths, grpcMethodPath, async (http, context) =>
        {
            TResponse response = await ReadAndRunAsync(http, context, call).ConfigureAwait(false);
            // A large range writes its response directly, so there may be nothing left to write.
            if (!http.Response.HasStarted)
            {
                http.Response.ContentLength = GatewayJsonFormatter.Measure(response);
                await http.Response.StartAsync(context.CancellationToken).ConfigureAwait(false);
                GatewayJsonFormatter.Write(response, http.Response.BodyWriter);
            }
            await http.Response.BodyWriter.FlushAsync(context.CancellationToken).ConfigureAwait(false);
        });

    /// <summary>Adds a server-streaming call.</summary>
    public void AddServerStreaming<TRequest, TResponse>(
        string grpcMethodPath, Func<TRequest, IServerStreamWriter<TResponse>, ServerCallContext, Task> call, params string[] jsonPaths)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse> =>
        Add(jsonPaths, grpcMethodPath, async (http, context) =>
        {
            TRequest request;
            using (JsonRequestReader<TRequest> reader = new(http, memoryLimiter, options.Value.RequestBytesMax + MessageOverheadBytes))
            {
                await reader.MoveNext(context.CancellationToken).ConfigureAwait(false);
                request = reader.Current;
            }
            await gate.RunAsync(context, request, new JsonResponseWriter<TResponse>(http.Response), call).ConfigureAwait(false);
        });

    /// <summary>Adds a bidirectional streaming call.</summary>
    public void AddDuplexStreaming<TRequest, TResponse>(
        string grpcMethodPath, Func<IAsyncStreamReader<TRequest>, IServerStreamWriter<TResponse>, ServerCallContext, Task> call,
        params string[] jsonPaths)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse> =>
        Add(jsonPaths, grpcMethodPath, async (http, context) =>
        {
            using JsonRequestReader<TRequest> reader = new(http, memoryLimiter, options.Value.RequestBytesMax + MessageOverheadBytes);
            await gate.RunAsync(context, reader, new JsonResponseWriter<TResponse>(http.Response), call).ConfigureAwait(false);
        });

    public void Map(IEndpointRouteBuilder endpoints)
    {
        IApplicationBuilder pipeline = endpoints.CreateApplicationBuilder().UseWebSockets();
        pipeline.Run(ServeAsync);
        RequestDelegate handler = pipeline.Build();
        endpoints.Map("/v3/{**path}", handler);
        endpoints.Map("/v3beta/{**path}", handler);
    }

    private void Add(string[] jsonPaths, string grpcMethodPath, Func<HttpContext, JsonGatewayCallContext, Task> handler)
    {
        foreach (string path in jsonPaths)
            _handlersByPath.Add(path, http => RunHandlerWithDeadlineAsync(http, grpcMethodPath, handler));
    }

    // The request and its memory are released before a slow client reads the response.
    private async Task<TResponse> ReadAndRunAsync<TRequest, TResponse>(
        HttpContext http, ServerCallContext context, Func<TRequest, ServerCallContext, Task<TResponse>> call)
        where TRequest : class, IMessage<TRequest>, new()
    {
        using JsonRequestReader<TRequest> reader = new(http, memoryLimiter, options.Value.RequestBytesMax * 2);
        await reader.MoveNext(context.CancellationToken).ConfigureAwait(false);
        return await gate.RunAsync(context, reader.Current, call).ConfigureAwait(false);
    }

    private Task ServeAsync(HttpContext http)
    {
        if (browserPolicy.FindRefusal(http.Request) is { } refusal)
            return GatewayErrorWriter.WriteAsync(http.Response, new Status(StatusCode.PermissionDenied, refusal));
        if (HttpMethods.IsOptions(http.Request.Method))
            return Task.CompletedTask;
        string path = (string?)http.Request.RouteValues["path"] ?? "";
        if (!_handlersByPath.TryGetValue(path, out Func<HttpContext, Task>? handler))
            return GatewayErrorWriter.WriteAsync(http.Response, new Status(StatusCode.NotFound, "Not Found"));
        if (http.WebSockets.IsWebSocketRequest)
            return GatewayWebSocketHandler.ServeAsync(http, handler);
        return HttpMethods.IsPost(http.Request.Method) || NonPostRoutes.Contains((http.Request.Method, path))
            ? handler(http)
            : GatewayErrorWriter.WriteAsync(http.Response, new Status(StatusCode.Unimplemented, "Method Not Allowed"));
    }

    private async Task RunHandlerWithDeadlineAsync(HttpContext http, string grpcMethodPath, Func<HttpContext, JsonGatewayCallContext, Task> handler)
    {
        TimeSpan? timeout = JsonGatewayCallContext.ParseGrpcTimeoutHeader(http.Request.Headers);
        DateTime deadline = (time.GetUtcNow() + timeout)?.UtcDateTime ?? DateTime.MaxValue;
        using CancellationTokenSource timeoutSource = new(timeout ?? Timeout.InfiniteTimeSpan, time);
        using CancellationTokenSource cancellation = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted, timeoutSource.Token);
        http.Response.ContentType = "application/json";
        http.Response.Headers["Grpc-Metadata-Content-Type"] = "application/grpc";
        http.Features.Get<IHttpResponseBodyFeature>()?.DisableBuffering();
        try
        {
            await handler(http, new JsonGatewayCallContext(http, grpcMethodPath, deadline, cancellation.Token)).ConfigureAwait(false);
        }
        catch (RpcException e) when (!http.RequestAborted.IsCancellationRequested)
        {
            await GatewayErrorWriter.WriteAsync(http.Response, e.Status).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (cancellation.IsCancellationRequested && !http.RequestAborted.IsCancellationRequested)
        {
            await GatewayErrorWriter.WriteAsync(http.Response, EtcdErrorStatus.DeadlineExceeded).ConfigureAwait(false);
        }
        catch (Exception e) when (http.RequestAborted.IsCancellationRequested && e is RpcException or OperationCanceledException or IOException)
        {
            // The client has disconnected.
        }
    }
}
