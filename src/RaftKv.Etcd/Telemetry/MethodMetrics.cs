using Grpc.Core;

namespace RaftKv.Etcd.Telemetry;

/// <summary>The metrics of one gRPC method.</summary>
internal sealed class MethodMetrics
{
    private readonly Tally[] _handled;

    /// <param name="type">The <c>grpc_type</c> label.</param>
    /// <param name="started">Counts calls that began.</param>
    /// <param name="received">Counts messages from clients.</param>
    /// <param name="sent">Counts messages to clients.</param>
    /// <param name="ended">Receives each call's status code and duration in seconds. Null if no metric needs them.</param>
    /// <param name="handled">Creates the counter of completed calls for a status code.</param>
    public MethodMetrics(
        string type, Tally started, Tally received, Tally sent, Action<StatusCode, double>? ended, Func<StatusCode, Tally> handled)
    {
        (Type, Started, Received, Sent, Ended) = (type, started, received, sent, ended);
        _handled = [.. Enum.GetValues<StatusCode>().Order().Select(handled)];
    }

    public string Type { get; }

    public Tally Started { get; }

    public Tally Received { get; }

    public Tally Sent { get; }

    public Action<StatusCode, double>? Ended { get; }

    public Tally Handled(StatusCode code) => _handled[(int)code < _handled.Length ? (int)code : (int)StatusCode.Unknown];
}
