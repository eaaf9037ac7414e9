using Google.Protobuf;
using Grpc.AspNetCore.Server.Model;
using Grpc.Core;
using RaftKv.Etcd.Telemetry;

namespace RaftKv.Etcd.Calls;

/// <summary>
/// Registers each API call once for gRPC, JSON and metrics. gRPC's own service discovery is not used, because it takes half of the native program's
/// startup time.
/// </summary>
internal sealed class RpcMethodRegistry(
    CallGate gate, JsonGateway gateway, GrpcFastPathMiddleware fastPath, ByteCountingMarshaller marshaller, EtcdMetrics metrics)
    : IServiceMethodProvider<RpcMethodRegistry>
{
    private static readonly WriteOptions BufferedWriteOptions = new(WriteFlags.BufferHint);

    private readonly List<Action<ServiceMethodProviderContext<RpcMethodRegistry>>> _registrations = [];

    /// <summary>Adds a unary call.</summary>
    /// <param name="path">The method's path in gRPC.</param>
    /// <param name="handler">The service's method.</param>
    /// <param name="jsonPaths">The paths for JSON, below <c>/v3/</c>.</param>
    public void AddUnary<TRequest, TResponse>(string path, Func<TRequest, ServerCallContext, Task<TResponse>> handler, params string[] jsonPaths)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new()
    {
        metrics.Calls.RegisterMethod(path, "unary");
        gateway.Add(path, handler, jsonPaths);
        fastPath.RegisterIfKvMethod(path, handler);
        _registrations.Add(context => context.AddUnaryMethod(
            CreateMethod<TRequest, TResponse>(MethodType.Unary, path), [], (_, request, callContext) =>
                gate.RunAsync(callContext, request, handler)));
    }

    /// <summary>
    /// Adds a unary call that may write its response itself. It is registered as a server stream, because a stream of one message looks the same to
    /// clients.
    /// </summary>
    /// <inheritdoc cref="AddUnary"/>
    public void AddUnaryWithLargeResponse<TRequest, TResponse>(
        string path, Func<TRequest, ServerCallContext, Task<TResponse>> handler, params string[] jsonPaths)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new()
    {
        metrics.Calls.RegisterMethod(path, "unary");
        gateway.Add(path, handler, jsonPaths);
        fastPath.RegisterIfKvMethod(path, handler);
        _registrations.Add(context => context.AddServerStreamingMethod(
            CreateMethod<TRequest, TResponse>(MethodType.ServerStreaming, path), [], async (_, request, responses, callContext) =>
            {
                TResponse response = await gate.RunAsync(callContext, request, handler).ConfigureAwait(false);
                responses.WriteOptions = BufferedWriteOptions;
                if (!callContext.GetHttpContext().Response.HasStarted && !callContext.CancellationToken.IsCancellationRequested)
                    await responses.WriteAsync(response).ConfigureAwait(false);
            }));
    }

    /// <summary>Adds a gRPC call that wraps another call. It bypasses the gate, so its handler must pass the inner call through the gate.</summary>
    public void AddUnaryWithoutCallGate<TRequest, TResponse>(string path, Func<TRequest, ServerCallContext, Task<TResponse>> handler)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new() =>
        _registrations.Add(context => context.AddUnaryMethod(
            CreateMethod<TRequest, TResponse>(MethodType.Unary, path), [], (_, request, callContext) => handler(request, callContext)));

    /// <summary>Adds a server-streaming call.</summary>
    /// <inheritdoc cref="AddUnary"/>
    public void AddServerStreaming<TRequest, TResponse>(
        string path, Func<TRequest, IServerStreamWriter<TResponse>, ServerCallContext, Task> handler, params string[] jsonPaths)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new()
    {
        metrics.Calls.RegisterMethod(path, "server_stream");
        gateway.AddServerStreaming(path, handler, jsonPaths);
        _registrations.Add(context => context.AddServerStreamingMethod(
            CreateMethod<TRequest, TResponse>(MethodType.ServerStreaming, path), [],
            (_, request, responses, callContext) => gate.RunAsync(callContext, request, responses, handler)));
    }

    /// <summary>Adds a bidirectional streaming call.</summary>
    /// <inheritdoc cref="AddUnary"/>
    public void AddDuplexStreaming<TRequest, TResponse>(
        string path, Func<IAsyncStreamReader<TRequest>, IServerStreamWriter<TResponse>, ServerCallContext, Task> handler, params string[] jsonPaths)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new()
    {
        metrics.Calls.RegisterMethod(path, "bidi_stream");
        gateway.AddDuplexStreaming(path, handler, jsonPaths);
        _registrations.Add(context => context.AddDuplexStreamingMethod(
            CreateMethod<TRequest, TResponse>(MethodType.DuplexStreaming, path), [],
            (_, requests, responses, callContext) => gate.RunAsync(callContext, requests, responses, handler)));
    }

    public void OnServiceMethodDiscovery(ServiceMethodProviderContext<RpcMethodRegistry> context)
    {
        foreach (Action<ServiceMethodProviderContext<RpcMethodRegistry>> register in _registrations)
            register(context);
    }

    private Method<TRequest, TResponse> CreateMethod<TRequest, TResponse>(MethodType type, string path)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new()
    {
        string[] parts = path.Split('/');
        return new Method<TRequest, TResponse>(
            type, parts[^2], parts[^1], marshaller.CreateMarshaller<TRequest>(), marshaller.CreateMarshaller<TResponse>());
    }
}
