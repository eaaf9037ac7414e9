using System.Collections.Concurrent;
using Grpc.Core;
using Prometheus;
using RaftKv.Etcd.Gateway;

namespace RaftKv.Etcd.Telemetry;

/// <summary>The call metrics, under the names that etcd dashboards use.</summary>
internal sealed class ApiMetrics
{
    private const string UnknownVersion = "unknown";
    private const int VersionsMax = 100;

    // Labels are sorted as in etcd's output, because scripts search for whole lines.
    private static readonly string[] Method = ["grpc_method", "grpc_service", "grpc_type"];
    private static readonly string[] MethodAndCode = ["grpc_code", .. Method];
    private static readonly double[] Seconds = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

    private readonly ConcurrentDictionary<string, MethodMetrics> _methods = [];
    private readonly ConcurrentDictionary<(string Type, string Version), HotCounter> _versions = [];
    private readonly ConcurrentBag<HotCounter> _counters = [];
    private readonly Counter _started;
    private readonly Counter _handled;
    private readonly Counter _received;
    private readonly Counter _sent;
    private readonly Counter _requests;
    private readonly Histogram? _durations;
    private readonly OperationMetrics _operations;

    /// <param name="factory">Creates the metrics.</param>
    /// <param name="measuresDurations">Whether the duration of each call is measured, which costs a histogram for each method.</param>
    public ApiMetrics(MetricFactory factory, bool measuresDurations)
    {
        _started = factory.CreateCounter("grpc_server_started_total", "Calls started.", Method);
        _handled = factory.CreateCounter("grpc_server_handled_total", "Calls completed, by status code.", MethodAndCode);
        _received = factory.CreateCounter("grpc_server_msg_received_total", "Messages received from clients.", Method);
        _sent = factory.CreateCounter("grpc_server_msg_sent_total", "Messages sent to clients.", Method);
        _requests = factory.CreateCounter(
            "etcd_server_client_requests_total", "Calls by type and client API version.", "client_api_version", "type");
        ReceivedBytes = Add(factory.CreateCounter("etcd_network_client_grpc_received_bytes_total", "Bytes received from clients."));
        SentBytes = Add(factory.CreateCounter("etcd_network_client_grpc_sent_bytes_total", "Bytes sent to clients."));
        SlowRequests = Add(factory.CreateCounter("etcd_server_slow_apply_total", "Requests for keys that took longer than expected."));
        _operations = new OperationMetrics(factory, Add);
        HistogramConfiguration buckets = new() { Buckets = Seconds };
        _durations = measuresDurations
            ? factory.CreateHistogram("grpc_server_handling_seconds", "How long calls took.", Method, buckets)
            : null;
    }

    public HotCounter ReceivedBytes { get; }

    public HotCounter SentBytes { get; }

    public HotCounter SlowRequests { get; }

    /// <summary>Registers a method at startup, so that its counters begin at zero.</summary>
    /// <param name="path">The method's path.</param>
    /// <param name="type">The <c>grpc_type</c> label, such as <c>unary</c>.</param>
    public void RegisterMethod(string path, string type) => _methods[path] = Register(path, type);

    /// <summary>Records the start of a call. Dispose of the result to record its end.</summary>
    public CallRecorder Begin(ServerCallContext context)
    {
        MethodMetrics method = _methods[context.Method];
        method.Started.Add();
        RequestCounter(method.Type, context.Header("client-api-version") ?? UnknownVersion).Add();
        return new CallRecorder(method, _operations, context is GatewayContext ? (ReceivedBytes, SentBytes) : default, CallTraces.Begin(context));
    }

    /// <summary>Brings the metrics up to date.</summary>
    public void Publish()
    {
        foreach (HotCounter counter in _counters)
            counter.Publish();
    }

    // Clients control this header, so the number of distinct label values is capped.
    private HotCounter RequestCounter(string type, string version) =>
        _versions.TryGetValue((type, version), out HotCounter? known) ? known : _versions.GetOrAdd(
            (type, _versions.Count < VersionsMax ? version : UnknownVersion),
            key => Add(_requests.WithLabels(key.Version, key.Type == "unary" ? key.Type : "stream")));

    private MethodMetrics Register(string path, string type)
    {
        string[] parts = path.Split('/');
        (string service, string method) = (parts[^2], parts[^1]);
        Histogram.Child? durations = _durations?.WithLabels(method, service, type);
        Action<StatusCode, double>? recordDuration = durations is null ? null : (_, seconds) => durations.Observe(seconds);
        return new MethodMetrics(
            type,
            Add(_started.WithLabels(method, service, type)),
            Add(_received.WithLabels(method, service, type)),
            Add(_sent.WithLabels(method, service, type)),
            _operations.CallbackFor(method) + recordDuration,
            code => Add(_handled.WithLabels(code == StatusCode.Cancelled ? "Canceled" : code.ToString(), method, service, type)));
    }

    private HotCounter Add(ICounter metric)
    {
        HotCounter counter = new(metric);
        _counters.Add(counter);
        return counter;
    }
}
