using System.Diagnostics;
using Google.Protobuf;
using Grpc.Core;

namespace RaftKv.Etcd.Telemetry;

/// <summary>Records the metrics of one call.</summary>
/// <param name="method">The counters of its method.</param>
/// <param name="operations">Counts the operations in the responses.</param>
/// <param name="bytes">The byte counters for a JSON call. They are null for gRPC, where the marshallers count.</param>
/// <param name="span">Its span; null when it is not traced.</param>
internal sealed class CallRecorder(MethodMetrics method, OperationMetrics operations, (HotCounter? Received, HotCounter? Sent) bytes, Activity? span)
    : IDisposable
{
    private readonly long _start = TimeProvider.System.GetTimestamp();
    private object? _request;

    /// <summary>How the call ended.</summary>
    public StatusCode Code { get; set; } = StatusCode.Unknown;

    public void Received(object? message)
    {
        _request = message;
        method.Received.Add();
        bytes.Received?.Add(BytesOf(message));
    }

    public void Sent(object? message)
    {
        method.Sent.Add();
        operations.RecordResponse(_request, message);
        bytes.Sent?.Add(BytesOf(message));
    }

    public void Dispose()
    {
        method.OnCompleted?.Invoke(Code, TimeProvider.System.GetElapsedTime(_start).TotalSeconds);
        CallTraces.End(span, Code);
        method.Handled(Code).Add();
    }

    private static int BytesOf(object? message) => (message as IMessage)?.CalculateSize() ?? 0;
}
