using System.Collections.Concurrent;
using Grpc.Core;
using Prometheus;
using RaftKv.Etcd.Gateway;

namespace RaftKv.Etcd.Telemetry;

/// <summary>The call metrics, under the names that etcd dashboards use.</summary>
internal sealed class ApiMetrics
{
    private const string UnknownClientVersionLabel = "unknown";
    private const int ClientVersionLabelsMax = 100;

    // Labels are sorted as in etcd's output, because scripts search for whole lines.
    private static readonly string[] MethodLabels = ["grpc_method", "grpc_service", "grpc_type"];
    private static readonly string[] MethodAndCodeLabels = ["grpc_code", .. MethodLabels];
    private static readonly double[] DurationBuckets = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

    private readonly ConcurrentDictionary<string, GrpcMethodMetrics> _metricsByMethod = [];
    private readonly ConcurrentDictionary<(string Type, string Version), StripedCounter> _requestsByClientVersion = [];
    private readonly ConcurrentBag<StripedCounter> _counters = [];
    private readonly Counter _startedCalls;
    private readonly Counter _handledCalls;
    private readonly Counter _receivedMessages;
    private readonly Counter _sentMessages;
    private readonly Counter _clientRequests;
    private readonly Histogram? _callDurations;
    private readonly OperationMetrics _operationMetrics;

    /// <param name="factory">Creates the metrics.</param>
    /// <param name="measuresDurations">Whether the duration of each call is measured, which costs a histogram for each method.</param>
    public ApiMetrics(MetricFactory factory, bool measuresDurations)
    {
        _startedCalls = factory.CreateCounter("grpc_server_started_total", "Calls started.", MethodLabels);
        _handledCalls = factory.CreateCounter("grpc_server_handled_total", "Calls completed, by status code.", MethodAndCodeLabels);
        _receivedMessages = factory.CreateCounter("grpc_server_msg_received_total", "Messages received from clients.", MethodLabels);
        _sentMessages = factory.CreateCounter("grpc_server_msg_sent_total", "Messages sent to clients.", MethodLabels);
        _clientRequests = factory.CreateCounter(
            "etcd_server_client_requests_total", "Calls by type and client API version.", "client_api_version", "type");
        ReceivedBytes = AddCounter(factory.CreateCounter("etcd_network_client_grpc_received_bytes_total", "Bytes received from clients."));
        SentBytes = AddCounter(factory.CreateCounter("etcd_network_client_grpc_sent_bytes_total", "Bytes sent to clients."));
        SlowRequests = AddCounter(factory.CreateCounter("etcd_server_slow_apply_total", "Requests for keys that took longer than expected."));
        _operationMetrics = new OperationMetrics(factory, AddCounter);
        HistogramConfiguration buckets = new() { Buckets = DurationBuckets };
        _callDurations = measuresDurations
            ? factory.CreateHistogram("grpc_server_handling_seconds", "How long calls took.", MethodLabels, buckets)
            : null;
    }

    public StripedCounter ReceivedBytes { get; }

    public StripedCounter SentBytes { get; }

    public StripedCounter SlowRequests { get; }

    /// <summary>Registers a method at startup, so that its counters begin at zero.</summary>
    /// <param name="path">The method's path.</param>
    /// <param name="type">The <c>grpc_type</c> label, such as <c>unary</c>.</param>
    public void RegisterMethod(string path, string type) => _metricsByMethod[path] = CreateMethodMetrics(path, type);

    /// <summary>Records the start of a call. Dispose of the result to record its end.</summary>
    public CallMetricsRecorder BeginCall(ServerCallContext context)
    {
        GrpcMethodMetrics methodMetrics = _metricsByMethod[context.Method];
        methodMetrics.StartedCalls.Add();
        GetOrAddRequestCounter(methodMetrics.MethodType, context.GetHeader("client-api-version") ?? UnknownClientVersionLabel).Add();
        return new CallMetricsRecorder(
            methodMetrics, _operationMetrics, context is JsonGatewayCallContext ? (ReceivedBytes, SentBytes) : default,
            GrpcCallTracer.StartSpan(context));
    }

    /// <summary>Brings the metrics up to date.</summary>
    public void PublishToPrometheus()
    {
        foreach (StripedCounter counter in _counters)
            counter.PublishToPrometheus();
    }

    // Clients control this header, so the number of distinct label values is capped.
    private StripedCounter GetOrAddRequestCounter(string type, string version) =>
        _requestsByClientVersion.TryGetValue((type, version), out StripedCounter? existingCounter)
            ? existingCounter
            : _requestsByClientVersion.GetOrAdd(
            (type, _requestsByClientVersion.Count < ClientVersionLabelsMax ? version : UnknownClientVersionLabel),
            key => AddCounter(_clientRequests.WithLabels(key.Version, key.Type == "unary" ? key.Type : "stream")));

    private GrpcMethodMetrics CreateMethodMetrics(string path, string type)
    {
        string[] parts = path.Split('/');
        (string service, string method) = (parts[^2], parts[^1]);
        Histogram.Child? durations = _callDurations?.WithLabels(method, service, type);
        Action<StatusCode, double>? recordDuration = durations is null ? null : (_, seconds) => durations.Observe(seconds);
        return new GrpcMethodMetrics(
            type,
            AddCounter(_startedCalls.WithLabels(method, service, type)),
            AddCounter(_receivedMessages.WithLabels(method, service, type)),
            AddCounter(_sentMessages.WithLabels(method, service, type)),
            _operationMetrics.CompletionCallbackFor(method) + recordDuration,
            code => AddCounter(_handledCalls.WithLabels(code == StatusCode.Cancelled ? "Canceled" : code.ToString(), method, service, type)));
    }

    private StripedCounter AddCounter(ICounter metric)
    {
        StripedCounter counter = new(metric);
        _counters.Add(counter);
        return counter;
    }
}
