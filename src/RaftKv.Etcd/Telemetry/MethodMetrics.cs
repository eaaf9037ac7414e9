using Grpc.Core;

namespace RaftKv.Etcd.Telemetry;

/// <summary>What is counted of one method.</summary>
internal sealed class MethodMetrics
{
    private readonly Tally[] _handled;

    /// <param name="type">How the method answers.</param>
    /// <param name="started">Counts calls that began.</param>
    /// <param name="received">Counts messages of clients.</param>
    /// <param name="sent">Counts messages to clients.</param>
    /// <param name="ended">Is told how calls ended and how many seconds they took; null when nobody asks.</param>
    /// <param name="handled">Counts calls that ended with a code.</param>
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
