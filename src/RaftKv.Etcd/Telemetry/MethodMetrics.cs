using Grpc.Core;

namespace RaftKv.Etcd.Telemetry;

/// <summary>The metrics of one gRPC method.</summary>
internal sealed class MethodMetrics
{
    private readonly HotCounter[] _handled;

    /// <param name="type">The <c>grpc_type</c> label.</param>
    /// <param name="started">Counts calls that began.</param>
    /// <param name="received">Counts messages from clients.</param>
    /// <param name="sent">Counts messages to clients.</param>
    /// <param name="onCompleted">Receives each call's status code and duration in seconds. Null if no metric needs them.</param>
    /// <param name="handled">Creates the counter of completed calls for a status code.</param>
    public MethodMetrics(
        string type, HotCounter started, HotCounter received, HotCounter sent, Action<StatusCode, double>? onCompleted,
        Func<StatusCode, HotCounter> handled)
    {
        (Type, Started, Received, Sent, OnCompleted) = (type, started, received, sent, onCompleted);
        _handled = [.. Enum.GetValues<StatusCode>().Order().Select(handled)];
    }

    public string Type { get; }

    public HotCounter Started { get; }

    public HotCounter Received { get; }

    public HotCounter Sent { get; }

    public Action<StatusCode, double>? OnCompleted { get; }

    public HotCounter Handled(StatusCode code) => _handled[(int)code < _handled.Length ? (int)code : (int)StatusCode.Unknown];
}
