using Google.Protobuf;
using Grpc.AspNetCore.Server.Model;
using Grpc.Core;
using RaftKv.Etcd.Telemetry;

namespace RaftKv.Etcd.Calls;

/// <summary>
/// Registers each API call once for gRPC, JSON and metrics. gRPC's own service discovery is not used, because it takes half of the native program's
/// startup time.
/// </summary>
internal sealed class CallTable(CallGate gate, JsonGateway gateway, DirectCalls direct, CountedMarshallers marshallers, EtcdMetrics metrics)
    : IServiceMethodProvider<CallTable>
{
    private static readonly WriteOptions WithTrailers = new(WriteFlags.BufferHint);

    private readonly List<Action<ServiceMethodProviderContext<CallTable>>> _entries = [];

    /// <summary>Adds a unary call.</summary>
    /// <param name="path">The method's path in gRPC.</param>
    /// <param name="call">The service's method.</param>
    /// <param name="paths">The paths for JSON, below <c>/v3/</c>.</param>
    public void Add<TRequest, TResponse>(string path, Func<TRequest, ServerCallContext, Task<TResponse>> call, params string[] paths)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new()
    {
        metrics.Calls.RegisterMethod(path, "unary");
        gateway.Add(path, call, paths);
        direct.Add(path, call);
        _entries.Add(context => context.AddUnaryMethod(
            Method<TRequest, TResponse>(MethodType.Unary, path), [], (_, request, caller) => gate.RunAsync(caller, request, call)));
    }

    /// <summary>
    /// Adds a unary call that may write its response itself. It is registered as a server stream, because a stream of one message looks the same to
    /// clients.
    /// </summary>
    /// <inheritdoc cref="Add"/>
    public void AddLarge<TRequest, TResponse>(string path, Func<TRequest, ServerCallContext, Task<TResponse>> call, params string[] paths)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new()
    {
        metrics.Calls.RegisterMethod(path, "unary");
        gateway.Add(path, call, paths);
        direct.Add(path, call);
        _entries.Add(context => context.AddServerStreamingMethod(
            Method<TRequest, TResponse>(MethodType.ServerStreaming, path), [], async (_, request, responses, caller) =>
            {
                TResponse response = await gate.RunAsync(caller, request, call).ConfigureAwait(false);
                responses.WriteOptions = WithTrailers;
                if (!caller.GetHttpContext().Response.HasStarted && !caller.CancellationToken.IsCancellationRequested)
                    await responses.WriteAsync(response).ConfigureAwait(false);
            }));
    }

    /// <summary>Adds a gRPC call that wraps another call. It bypasses the gate, so its handler must pass the inner call through the gate.</summary>
    public void AddWrapper<TRequest, TResponse>(string path, Func<TRequest, ServerCallContext, Task<TResponse>> call)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new() =>
        _entries.Add(context => context.AddUnaryMethod(
            Method<TRequest, TResponse>(MethodType.Unary, path), [], (_, request, caller) => call(request, caller)));

    /// <summary>Adds a server-streaming call.</summary>
    /// <inheritdoc cref="Add"/>
    public void AddStream<TRequest, TResponse>(
        string path, Func<TRequest, IServerStreamWriter<TResponse>, ServerCallContext, Task> call, params string[] paths)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new()
    {
        metrics.Calls.RegisterMethod(path, "server_stream");
        gateway.AddStream(path, call, paths);
        _entries.Add(context => context.AddServerStreamingMethod(
            Method<TRequest, TResponse>(MethodType.ServerStreaming, path), [],
            (_, request, responses, caller) => gate.RunAsync(caller, request, responses, call)));
    }

    /// <summary>Adds a bidirectional streaming call.</summary>
    /// <inheritdoc cref="Add"/>
    public void AddDuplex<TRequest, TResponse>(
        string path, Func<IAsyncStreamReader<TRequest>, IServerStreamWriter<TResponse>, ServerCallContext, Task> call, params string[] paths)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new()
    {
        metrics.Calls.RegisterMethod(path, "bidi_stream");
        gateway.AddDuplex(path, call, paths);
        _entries.Add(context => context.AddDuplexStreamingMethod(
            Method<TRequest, TResponse>(MethodType.DuplexStreaming, path), [],
            (_, requests, responses, caller) => gate.RunAsync(caller, requests, responses, call)));
    }

    public void OnServiceMethodDiscovery(ServiceMethodProviderContext<CallTable> context)
    {
        foreach (Action<ServiceMethodProviderContext<CallTable>> add in _entries)
            add(context);
    }

    private Method<TRequest, TResponse> Method<TRequest, TResponse>(MethodType type, string path)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new()
    {
        string[] parts = path.Split('/');
        return new Method<TRequest, TResponse>(type, parts[^2], parts[^1], marshallers.For<TRequest>(), marshallers.For<TResponse>());
    }
}
