using Google.Protobuf;
using Grpc.Core;

namespace RaftKv.Etcd.Telemetry;

/// <summary>Records the metrics of one call.</summary>
/// <param name="methodMetrics">The counters of its method.</param>
/// <param name="operationMetrics">Counts the operations in the responses.</param>
/// <param name="byteCounters">The byte counters for a JSON call. They are null for gRPC, where the marshallers count.</param>
/// <param name="span">Its span; null when it is not traced.</param>
internal sealed class CallMetricsRecorder(
    GrpcMethodMetrics methodMetrics, OperationMetrics operationMetrics, (StripedCounter? Received, StripedCounter? Sent) byteCounters,
    GuardedActivity? span)
    : IDisposable
{
    private readonly long _startTimestamp = TimeProvider.System.GetTimestamp();
    private object? _lastRequest;

    /// <summary>How the call ended.</summary>
    public StatusCode Code { get; set; } = StatusCode.Unknown;

    public void RecordReceived(object? message)
    {
        _lastRequest = message;
        methodMetrics.ReceivedMessages.Add();
        byteCounters.Received?.Add(BytesOf(message));
    }

    public void RecordSent(object? message)
    {
        methodMetrics.SentMessages.Add();
        operationMetrics.CountOperationsInResponse(_lastRequest, message);
        byteCounters.Sent?.Add(BytesOf(message));
    }

    public void Dispose()
    {
        methodMetrics.OnCompleted?.Invoke(Code, TimeProvider.System.GetElapsedTime(_startTimestamp).TotalSeconds);
        GrpcCallTracer.EndSpan(span, Code);
        methodMetrics.GetHandledCallsCounter(Code).Add();
    }

    private static int BytesOf(object? message) => (message as IMessage)?.CalculateSize() ?? 0;
}
