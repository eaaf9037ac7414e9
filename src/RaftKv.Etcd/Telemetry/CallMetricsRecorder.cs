using System.Diagnostics;
using Google.Protobuf;
using Grpc.Core;

namespace RaftKv.Etcd.Telemetry;

/// <summary>Records the metrics of one call.</summary>
/// <param name="method">The counters of its method.</param>
/// <param name="operations">Counts the operations in the responses.</param>
/// <param name="byteCounters">The byte counters for a JSON call. They are null for gRPC, where the marshallers count.</param>
/// <param name="span">Its span; null when it is not traced.</param>
internal sealed class CallMetricsRecorder(
    GrpcMethodMetrics method, OperationMetrics operations, (StripedCounter? Received, StripedCounter? Sent) byteCounters, Activity? span)
    : IDisposable
{
    private readonly long _startTimestamp = TimeProvider.System.GetTimestamp();
    private object? _request;

    /// <summary>How the call ended.</summary>
    public StatusCode Code { get; set; } = StatusCode.Unknown;

    public void RecordReceived(object? message)
    {
        _request = message;
        method.ReceivedMessages.Add();
        byteCounters.Received?.Add(BytesOf(message));
    }

    public void RecordSent(object? message)
    {
        method.SentMessages.Add();
        operations.CountOperationsInResponse(_request, message);
        byteCounters.Sent?.Add(BytesOf(message));
    }

    public void Dispose()
    {
        method.OnCompleted?.Invoke(Code, TimeProvider.System.GetElapsedTime(_startTimestamp).TotalSeconds);
        GrpcCallTracer.EndSpan(span, Code);
        method.HandledCounter(Code).Add();
    }

    private static int BytesOf(object? message) => (message as IMessage)?.CalculateSize() ?? 0;
}
