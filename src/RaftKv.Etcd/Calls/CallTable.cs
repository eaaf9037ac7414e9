using Google.Protobuf;
using Grpc.AspNetCore.Server.Model;
using Grpc.Core;
using RaftKv.Etcd.Telemetry;

namespace RaftKv.Etcd.Calls;

/// <summary>
/// The calls of the API, each entered once for gRPC, JSON and metrics. gRPC could find them by itself, but that takes a compiled program half of
/// the time of its start.
/// </summary>
internal sealed class CallTable(CallGate gate, JsonGateway gateway, DirectCalls direct, CountedMarshallers marshallers, EtcdMetrics metrics)
    : IServiceMethodProvider<CallTable>
{
    private static readonly WriteOptions WithTrailers = new(WriteFlags.BufferHint);

    private readonly List<Action<ServiceMethodProviderContext<CallTable>>> _entries = [];

    /// <summary>Adds a call with one request and one answer.</summary>
    /// <param name="path">The method's path in gRPC.</param>
    /// <param name="call">The service's method.</param>
    /// <param name="paths">The paths for JSON, below <c>/v3/</c>.</param>
    public void Add<TRequest, TResponse>(string path, Func<TRequest, ServerCallContext, Task<TResponse>> call, params string[] paths)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new()
    {
        metrics.Calls.Expect(path, "unary");
        gateway.Add(path, call, paths);
        direct.Add(path, call);
        _entries.Add(context => context.AddUnaryMethod(
            Method<TRequest, TResponse>(MethodType.Unary, path), [], (_, request, caller) => gate.RunAsync(caller, request, call)));
    }

    /// <summary>Adds a call with one request and one answer, which may write that itself. To clients a stream of one message is the same.</summary>
    /// <inheritdoc cref="Add"/>
    public void AddLarge<TRequest, TResponse>(string path, Func<TRequest, ServerCallContext, Task<TResponse>> call, params string[] paths)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new()
    {
        metrics.Calls.Expect(path, "unary");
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

    /// <summary>Adds a call of gRPC that only carries another one, and takes that through the gate itself.</summary>
    public void AddCarrier<TRequest, TResponse>(string path, Func<TRequest, ServerCallContext, Task<TResponse>> call)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new() =>
        _entries.Add(context => context.AddUnaryMethod(
            Method<TRequest, TResponse>(MethodType.Unary, path), [], (_, request, caller) => call(request, caller)));

    /// <summary>Adds a call that answers with a stream.</summary>
    /// <inheritdoc cref="Add"/>
    public void AddStream<TRequest, TResponse>(
        string path, Func<TRequest, IServerStreamWriter<TResponse>, ServerCallContext, Task> call, params string[] paths)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new()
    {
        metrics.Calls.Expect(path, "server_stream");
        gateway.AddStream(path, call, paths);
        _entries.Add(context => context.AddServerStreamingMethod(
            Method<TRequest, TResponse>(MethodType.ServerStreaming, path), [],
            (_, request, responses, caller) => gate.RunAsync(caller, request, responses, call)));
    }

    /// <summary>Adds a call with streams both ways.</summary>
    /// <inheritdoc cref="Add"/>
    public void AddDuplex<TRequest, TResponse>(
        string path, Func<IAsyncStreamReader<TRequest>, IServerStreamWriter<TResponse>, ServerCallContext, Task> call, params string[] paths)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new()
    {
        metrics.Calls.Expect(path, "bidi_stream");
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
