using System.Globalization;
using RaftKv.Node.Threads;

namespace RaftKv.Node.Transport;

/// <summary>
/// Detects a dead message connection. Each side sends a keepalive about twice a second, and closes the connection if nothing arrives. Used by the
/// connection's reader thread.
/// </summary>
/// <remarks>It uses real time regardless of the node's configured clock, because the peer does too.</remarks>
internal sealed class KeepaliveMonitor(PeerConnection connection, TimeSpan idleTimeout, Action sendKeepalive)
{
    // Slightly less than one wait, so that every wait without data is followed by a keepalive.
    private static readonly TimeSpan SendInterval = 0.8 * ConnectionStream.PollTimeout;

    private long _lastSentAt = TimerThreadTimeProvider.Instance.GetTimestamp();

    /// <summary>The callback for <see cref="PeerConnection.SetReceivePollCallback"/>.</summary>
    public void CloseIfIdleOrSendKeepalive()
    {
        if (connection.TimeSinceLastReceive >= idleTimeout)
            connection.Close(string.Create(CultureInfo.InvariantCulture, $"nothing was received from it for {idleTimeout.TotalSeconds:0.#} s"));
        else
            SendIfDue();
    }

    public void SendIfDue()
    {
        long now = TimerThreadTimeProvider.Instance.GetTimestamp();
        if (TimerThreadTimeProvider.Instance.GetElapsedTime(_lastSentAt, now) < SendInterval)
            return;
        _lastSentAt = now;
        sendKeepalive();
    }
}
