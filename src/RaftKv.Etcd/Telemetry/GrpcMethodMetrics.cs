using Grpc.Core;

namespace RaftKv.Etcd.Telemetry;

/// <summary>The metrics of one gRPC method.</summary>
internal sealed class GrpcMethodMetrics
{
    private readonly StripedCounter[] _handledByCode;

    /// <param name="type">The <c>grpc_type</c> label.</param>
    /// <param name="started">Counts calls that began.</param>
    /// <param name="received">Counts messages from clients.</param>
    /// <param name="sent">Counts messages to clients.</param>
    /// <param name="onCompleted">Receives each call's status code and duration in seconds. Null if no metric needs them.</param>
    /// <param name="handled">Creates the counter of completed calls for a status code.</param>
    public GrpcMethodMetrics(
        string type, StripedCounter started, StripedCounter received, StripedCounter sent, Action<StatusCode, double>? onCompleted,
        Func<StatusCode, StripedCounter> handled)
    {
        (MethodType, StartedCalls, ReceivedMessages, SentMessages, OnCompleted) = (type, started, received, sent, onCompleted);
        _handledByCode = [.. Enum.GetValues<StatusCode>().Order().Select(handled)];
    }

    public string MethodType { get; }

    public StripedCounter StartedCalls { get; }

    public StripedCounter ReceivedMessages { get; }

    public StripedCounter SentMessages { get; }

    public Action<StatusCode, double>? OnCompleted { get; }

    public StripedCounter HandledCounter(StatusCode code) => _handledByCode[(int)code < _handledByCode.Length ? (int)code : (int)StatusCode.Unknown];
}
