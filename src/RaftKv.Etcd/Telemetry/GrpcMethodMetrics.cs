using Grpc.Core;

namespace RaftKv.Etcd.Telemetry;

/// <summary>The metrics of one gRPC method.</summary>
internal sealed class GrpcMethodMetrics
{
    private readonly StripedCounter[] _handledCallsByStatusCode;

    /// <param name="type">The <c>grpc_type</c> label.</param>
    /// <param name="startedCalls">Counts calls that began.</param>
    /// <param name="receivedMessages">Counts messages from clients.</param>
    /// <param name="sentMessages">Counts messages to clients.</param>
    /// <param name="onCompleted">Receives each call's status code and duration in seconds. Null if no metric needs them.</param>
    /// <param name="createHandledCallsCounter">Creates the counter of completed calls for a status code.</param>
    public GrpcMethodMetrics(
        string type, StripedCounter startedCalls, StripedCounter receivedMessages, StripedCounter sentMessages,
        Action<StatusCode, double>? onCompleted,
        Func<StatusCode, StripedCounter> createHandledCallsCounter)
    {
        (MethodType, StartedCalls, ReceivedMessages, SentMessages, OnCompleted) = (type, startedCalls, receivedMessages, sentMessages, onCompleted);
        _handledCallsByStatusCode = [.. Enum.GetValues<StatusCode>().Order().Select(createHandledCallsCounter)];
    }

    public string MethodType { get; }

    public StripedCounter StartedCalls { get; }

    public StripedCounter ReceivedMessages { get; }

    public StripedCounter SentMessages { get; }

    public Action<StatusCode, double>? OnCompleted { get; }

    public StripedCounter GetHandledCallsCounter(StatusCode code) =>
        _handledCallsByStatusCode[(int)code < _handledCallsByStatusCode.Length ? (int)code : (int)StatusCode.Unknown];
}
