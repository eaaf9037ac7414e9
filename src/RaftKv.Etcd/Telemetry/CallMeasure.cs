using System.Diagnostics;
using Google.Protobuf;
using Grpc.Core;

namespace RaftKv.Etcd.Telemetry;

/// <summary>Counts one call.</summary>
/// <param name="method">The counters of its method.</param>
/// <param name="operations">Counts what answers tell.</param>
/// <param name="bytes">Count the bytes of a call in JSON. For gRPC the marshallers do, and these are null.</param>
/// <param name="span">Its span; null when it is not traced.</param>
internal sealed class CallMeasure(MethodMetrics method, OperationMetrics operations, (Tally? Received, Tally? Sent) bytes, Activity? span)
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
        operations.Answered(_request, message);
        bytes.Sent?.Add(BytesOf(message));
    }

    public void Dispose()
    {
        method.Ended?.Invoke(Code, TimeProvider.System.GetElapsedTime(_start).TotalSeconds);
        CallTraces.End(span, Code);
        method.Handled(Code).Add();
    }

    private static int BytesOf(object? message) => (message as IMessage)?.CalculateSize() ?? 0;
}
