using System.Net;
using Microsoft.Extensions.Logging;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>
/// Logs connection events, each distinct line at most once per <see cref="SuppressionInterval"/>. Members and unknown clients that reconnect several
/// times a second would otherwise flood the log. The number of suppressed lines is logged at the end of each interval.
/// </summary>
internal sealed class ConnectionLogger(ILogger logger, NodeId self, TimeProvider time) : IDisposable
{
    public static readonly TimeSpan SuppressionInterval = TimeSpan.FromMinutes(1);

    // Beyond this many distinct lines, all others share one, which bounds the memory that clients with changing addresses can use.
    private const int DistinctLinesMax = 256;

    private const string OverflowLine = "it closed connections from many other addresses";

    private readonly Lock _lock = new();
    private readonly Dictionary<string, (long ReportedAt, int Omitted)> _lines = [];
    private ITimer? _timer;
    private bool _isDisposed;

    public void PeerConnected(NodeId peer, EndPoint address)
    {
        string addressText = MemberEndPoint.ToText(address);
        if (ShouldLog($"it sends to member {peer} at {addressText}"))
            NodeLog.PeerConnected(logger, self, peer, addressText);
    }

    public void PeerLost(NodeId peer, EndPoint address, string reason)
    {
        string addressText = MemberEndPoint.ToText(address);
        if (ShouldLog($"it cannot send to member {peer} at {addressText}: {reason}"))
            NodeLog.PeerLost(logger, self, peer, addressText, reason);
    }

    public void PeerAccepted(NodeId peer, string remote)
    {
        if (ShouldLog($"it accepted member {peer} from {HostOf(remote)}"))
            NodeLog.PeerAccepted(logger, self, peer, remote);
    }

    public void ConnectionRefused(string remote, string reason)
    {
        if (ShouldLog($"it closed the connection from {HostOf(remote)}: {reason}"))
            NodeLog.ConnectionRefused(logger, self, remote, reason);
    }

    public void AcceptFailed(string reason)
    {
        if (ShouldLog($"it cannot accept a connection: {reason}"))
            NodeLog.AcceptFailed(logger, self, reason);
    }

    public void Dispose()
    {
        lock (_lock)
        {
            _isDisposed = true;
            _timer?.Dispose();
        }
    }

    private bool ShouldLog(string line)
    {
        lock (_lock)
        {
            if (!_lines.ContainsKey(line) && _lines.Count >= DistinctLinesMax)
                line = OverflowLine;
            long now = time.GetTimestamp();
            if (!_lines.TryGetValue(line, out (long ReportedAt, int Omitted) known)
                || (known.Omitted == 0 && time.GetElapsedTime(known.ReportedAt, now) >= SuppressionInterval))
            {
                _lines[line] = (now, 0);
                return true;
            }
            _lines[line] = known with { Omitted = known.Omitted + 1 };
            if (!_isDisposed)
            {
                _timer ??= time.CreateTimer(
                    static state => ((ConnectionLogger)state!).LogSuppressedCounts(), this, SuppressionInterval, Timeout.InfiniteTimeSpan);
            }
            return false;
        }
    }

    private void LogSuppressedCounts()
    {
        List<KeyValuePair<string, (long ReportedAt, int Omitted)>> repeated;
        lock (_lock)
        {
            _timer?.Dispose();
            _timer = null;
            if (_isDisposed)
                return;
            repeated = [.. _lines.Where(line => line.Value.Omitted > 0)];
            _lines.Clear();
            // Start a new interval for these lines, because the summary below counts as logging them.
            foreach ((string line, _) in repeated)
                _lines[line] = (time.GetTimestamp(), 0);
        }
        foreach ((string line, (_, int suppressed)) in repeated)
            NodeLog.ConnectionRepeated(logger, self, line, suppressed, (int)SuppressionInterval.TotalSeconds);
    }

    /// <summary>Strips the port from an address. Each connection uses a new port, so lines with ports would never be recognized as repeats.</summary>
    public static string HostOf(string remote) => IPEndPoint.TryParse(remote, out IPEndPoint? address) ? address.Address.ToString() : remote;
}
