using System.Threading.Channels;
using Google.Protobuf;
using Grpc.Core;
using RaftKv.Client.Connections;
using RaftKv.Etcd.Wire;
using RaftKv.Raft;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Stores;

/// <summary>
/// Replaces gRPC between a client and one address. When the connection breaks, the request may be lost, be served at once, or be served after later
/// attempts. Failures have the statuses and exceptions that gRPC for .NET reports. Each new connection leads to the member that
/// <c>selectNode</c> returns.
/// </summary>
internal sealed class SimulatedGrpcChannel(
    KeyValueWorkload workload, SimulatedEtcdServer server, Func<SimulatedNode> selectNode, SplittableRandom random, Action onClosed)
    : CallInvoker, IGrpcChannel
{
    private const long LatencyMicrosMax = 500;
    private const long LateDeliveryMicrosMax = 500_000;
    private const double DisconnectChance = 0.25;

    private SimulatedNode? _connectedNode;

    public CallInvoker Invoker => this;

    /// <summary>Whether the connection breaks only when its member stops.</summary>
    public bool IsReliable { get; init; }

    public async Task ProbeAsync(CancellationToken cancellationToken)
    {
        await workload.PauseAsync(random.Next(LatencyMicrosMax)).ConfigureAwait(false);
        if (!Connect().IsWorking)
            throw ConnectionRefusedError();
    }

    public void Reconnect()
    {
        _connectedNode = null;
        onClosed();
    }

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request) => new(
        CallAsync<TResponse>((IMessage)((IDeepCloneable<TRequest>)request).Clone(), options),
        Task.FromResult(Metadata.Empty), static () => Status.DefaultSuccess, static () => Metadata.Empty, static () => { });

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options)
    {
        object stream = new WriteBatchStream(this, options.Headers);
        return new AsyncDuplexStreamingCall<TRequest, TResponse>(
            (IClientStreamWriter<TRequest>)stream, (IAsyncStreamReader<TResponse>)stream,
            Task.FromResult(Metadata.Empty), static () => Status.DefaultSuccess, static () => Metadata.Empty, static () => { });
    }

    public override TResponse BlockingUnaryCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request) => throw new NotSupportedException();

    public override AsyncServerStreamingCall<TResponse> AsyncServerStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request) => throw new NotSupportedException();

    public override AsyncClientStreamingCall<TRequest, TResponse> AsyncClientStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options) => throw new NotSupportedException();

    public void Dispose()
    {
    }

    private static HttpRequestException ConnectionRefusedError() => new(HttpRequestError.ConnectionError, "Connection refused");

    private static RpcException UnavailableError(Exception cause) => new(new Status(StatusCode.Unavailable, cause.Message, cause));

    private SimulatedNode Connect() => _connectedNode is { IsWorking: true } ? _connectedNode : _connectedNode = selectNode();

    private async Task<TResponse> CallAsync<TResponse>(IMessage request, CallOptions options)
    {
        TaskCompletionSource<IMessage> pendingResponse = new();
        using CancellationTokenRegistration registration =
            options.CancellationToken.Register(
                () => pendingResponse.TrySetException(new RpcException(new Status(StatusCode.Cancelled, "Call canceled"))));
        void Fail(RpcException error) => pendingResponse.TrySetException(error);
        if (Connect() is { IsWorking: true } node)
            Send(
                node, [request], options.Headers, (_, response) => pendingResponse.TrySetResult(response),
                (_, error) => Fail(new RpcException(error)), Fail);
        else
            ScheduleAfterRandomDelay(LatencyMicrosMax, () => Fail(UnavailableError(ConnectionRefusedError())));
        return (TResponse)await pendingResponse.Task.ConfigureAwait(false);
    }

    // Sends requests in one message over an established connection.
    private void Send<T>(
        SimulatedNode node, T[] requests, Metadata? headers, Action<T, IMessage> onResponse, Action<T, Status> onError,
        Action<RpcException> onDisconnect)
        where T : IMessage
    {
        bool willDisconnect = !IsReliable && random.Chance(DisconnectChance);
        bool evictsSession = willDisconnect && requests is [SessionWrite, ..] && workload.StoreFeatures.HasFlag(StoreFeatures.FewSessions)
            && random.Chance(0.5);
        if (willDisconnect && !evictsSession)
            Disconnect();
        if (willDisconnect && !evictsSession && random.Chance(0.2))
            return;
        ScheduleAfterRandomDelay(willDisconnect && random.Chance(0.3) ? LateDeliveryMicrosMax : LatencyMicrosMax,
            () => Array.ForEach(requests, request => _ = ServeAsync(request)));

        void Disconnect() => ScheduleAfterRandomDelay(LatencyMicrosMax, () =>
        {
            Reconnect();
            onDisconnect(UnavailableError(new IOException("Connection reset by peer")));
        });

        async Task ServeAsync(T request)
        {
            (IMessage? response, Status? error) = node.IsWorking ? await server.ServeAsync(node, request, headers).ConfigureAwait(false) : default;
            if (evictsSession)
            {
                // Fill the session table from other clients before this client notices that its response is lost.
                for (int openedSessionCount = 0; openedSessionCount < StoreFeatureConfigurator.SessionsMax(workload.StoreFeatures)
                    && node.IsWorking; openedSessionCount++)
                    await server.ServeAsync(node, new OpenSessionRequest(), headers).ConfigureAwait(false);
                Disconnect();
            }
            if (willDisconnect)
                return;
            if (response is not null)
                ScheduleAfterRandomDelay(LatencyMicrosMax, () => onResponse(request, response));
            else if (error is { } status)
                ScheduleAfterRandomDelay(LatencyMicrosMax, () => onError(request, status));
            else
                Disconnect();
        }
    }

    private void ScheduleAfterRandomDelay(long microsMax, Action onArrival) =>
        workload.Cluster.Events.ScheduleAfter(random.Next(microsMax), onArrival);

    // The stream of writes. The server accepts it with an empty batch.
    private sealed class WriteBatchStream : IClientStreamWriter<WriteBatch>, IAsyncStreamReader<ResultBatch>
    {
        private readonly Channel<ResultBatch> _results = Channel.CreateUnbounded<ResultBatch>(new() { AllowSynchronousContinuations = true });
        private readonly SimulatedGrpcChannel _channel;
        private readonly SimulatedNode _node;
        private readonly Metadata? _headers;

        public WriteBatchStream(SimulatedGrpcChannel channel, Metadata? headers)
        {
            (_channel, _node, _headers) = (channel, channel.Connect(), headers);
            channel.ScheduleAfterRandomDelay(LatencyMicrosMax, () =>
            {
                if (_node.IsWorking)
                    _results.Writer.TryWrite(new ResultBatch());
                else
                    FailStream(UnavailableError(ConnectionRefusedError()));
            });
        }

        public WriteOptions? WriteOptions { get; set; }

        public ResultBatch Current { get; private set; } = new();

        public async Task<bool> MoveNext(CancellationToken cancellationToken)
        {
            if (!await _results.Reader.WaitToReadAsync(CancellationToken.None).ConfigureAwait(false))
                return false;
            Current = await _results.Reader.ReadAsync(CancellationToken.None).ConfigureAwait(false);
            return true;
        }

        public Task WriteAsync(WriteBatch message)
        {
            _channel.Send<SessionWrite>(
                _node,
                [.. message.Clone().Writes],
                _headers,
                (_, result) => Deliver((SessionResult)result),
                (write, error) => Deliver(new() { Id = write.Id, Failure = new() { Code = (int)error.StatusCode, Message = error.Detail } }),
                FailStream);
            return Task.CompletedTask;
        }

        // A client without a user completes a stream only after it has ended.
        public Task CompleteAsync() => Task.CompletedTask;

        private void Deliver(SessionResult result) => _results.Writer.TryWrite(new ResultBatch { Results = { result } });

        private void FailStream(RpcException error) => _results.Writer.TryComplete(error);
    }
}
