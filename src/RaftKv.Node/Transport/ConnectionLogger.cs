using System.Net;
using Microsoft.Extensions.Logging;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>
/// Logs connection events, each distinct line at most once per <see cref="RepeatSuppressionInterval"/>. Members and unknown clients that reconnect
/// several times a second would otherwise flood the log. The number of suppressed lines is logged at the end of each interval.
/// </summary>
internal sealed class ConnectionLogger(ILogger logger, NodeId self, TimeProvider clock) : IDisposable
{
    public static readonly TimeSpan RepeatSuppressionInterval = TimeSpan.FromMinutes(1);

    // Beyond this many distinct lines, all others share one, which bounds the memory that clients with changing addresses can use.
    private const int DistinctMessagesMax = 256;

    private const string TooManyAddressesMessage = "it closed connections from many other addresses";

    private readonly Lock _lock = new();
    private readonly Dictionary<(LogLevel Level, string Text), (long ReportedAt, int Omitted)> _suppressionByLine = [];
    private ITimer? _summaryTimer;
    private bool _isDisposed;

    public void PeerConnected(NodeId peer, EndPoint address)
    {
        string addressText = MemberEndPoint.ToText(address);
        if (ShouldLog(LogLevel.Information, $"it sends to member {peer} at {addressText}"))
            NodeLog.PeerConnected(logger, self, peer, addressText);
    }

    public void PeerDisconnected(NodeId peer, EndPoint address, string reason)
    {
        string addressText = MemberEndPoint.ToText(address);
        if (ShouldLog(LogLevel.Information, $"it cannot send to member {peer} at {addressText}: {reason}"))
            NodeLog.PeerDisconnected(logger, self, peer, addressText, reason);
    }

    public void PeerLost(NodeId peer, EndPoint address, string reason)
    {
        string addressText = MemberEndPoint.ToText(address);
        if (ShouldLog(LogLevel.Warning, $"it cannot send to member {peer} at {addressText}: {reason}"))
            NodeLog.PeerLost(logger, self, peer, addressText, reason);
    }

    public void PeerAccepted(NodeId peer, string remoteAddress)
    {
        if (ShouldLog(LogLevel.Information, $"it accepted member {peer} from {HostOf(remoteAddress)}"))
            NodeLog.PeerAccepted(logger, self, peer, remoteAddress);
    }

    public void ConnectionEnded(string remoteAddress, string reason)
    {
        if (ShouldLog(LogLevel.Information, $"it closed the connection from {HostOf(remoteAddress)}: {reason}"))
            NodeLog.ConnectionEnded(logger, self, remoteAddress, reason);
    }

    public void ConnectionRefused(string remoteAddress, string reason)
    {
        if (ShouldLog(LogLevel.Warning, $"it closed the connection from {HostOf(remoteAddress)}: {reason}"))
            NodeLog.ConnectionRefused(logger, self, remoteAddress, reason);
    }

    public void AcceptFailed(string reason)
    {
        if (ShouldLog(LogLevel.Warning, $"it cannot accept a connection: {reason}"))
            NodeLog.AcceptFailed(logger, self, reason);
    }

    public void Dispose()
    {
        lock (_lock)
        {
            _isDisposed = true;
            _summaryTimer?.Dispose();
        }
    }

    private bool ShouldLog(LogLevel level, string text)
    {
        (LogLevel, string) line = (level, text);
        lock (_lock)
        {
            if (!_suppressionByLine.ContainsKey(line) && _suppressionByLine.Count >= DistinctMessagesMax)
                line = (level, TooManyAddressesMessage);
            long now = clock.GetTimestamp();
            if (!_suppressionByLine.TryGetValue(line, out (long ReportedAt, int Omitted) suppression)
                || (suppression.Omitted == 0 && clock.GetElapsedTime(suppression.ReportedAt, now) >= RepeatSuppressionInterval))
            {
                _suppressionByLine[line] = (now, 0);
                return true;
            }
            _suppressionByLine[line] = suppression with { Omitted = suppression.Omitted + 1 };
            if (!_isDisposed)
            {
                _summaryTimer ??= clock.CreateTimer(
                    static state => ((ConnectionLogger)state!).LogSuppressedCounts(), this, RepeatSuppressionInterval, Timeout.InfiniteTimeSpan);
            }
            return false;
        }
    }

    private void LogSuppressedCounts()
    {
        List<KeyValuePair<(LogLevel, string), (long ReportedAt, int Omitted)>> repeatedLines;
        lock (_lock)
        {
            _summaryTimer?.Dispose();
            _summaryTimer = null;
            if (_isDisposed)
                return;
            repeatedLines = [.. _suppressionByLine.Where(line => line.Value.Omitted > 0)];
            _suppressionByLine.Clear();
            // Start a new interval for these lines, because the summary below counts as logging them.
            foreach (((LogLevel, string) line, _) in repeatedLines)
                _suppressionByLine[line] = (clock.GetTimestamp(), 0);
        }
        foreach (((LogLevel level, string text), (_, int suppressedCount)) in repeatedLines)
        {
            if (level == LogLevel.Warning)
                NodeLog.ConnectionRepeated(logger, self, text, suppressedCount, (int)RepeatSuppressionInterval.TotalSeconds);
            else
                NodeLog.InformationRepeated(logger, self, text, suppressedCount, (int)RepeatSuppressionInterval.TotalSeconds);
        }
    }

    /// <summary>Strips the port from an address. Each connection uses a new port, so lines with ports would never be recognized as repeats.</summary>
    public static string HostOf(string remoteAddress) =>
        IPEndPoint.TryParse(remoteAddress, out IPEndPoint? address) ? address.Address.ToString() : remoteAddress;
}
