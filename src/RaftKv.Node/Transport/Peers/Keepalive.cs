using System.Globalization;
using RaftKv.Node.Threads;

namespace RaftKv.Node.Transport;

/// <summary>
/// One side's part in noticing that a connection for messages is dead: it sends a sign of life about twice a second, and closes the connection
/// when no byte comes. Used by the thread that reads the connection.
/// </summary>
/// <remarks>It goes by the machine's clock, whatever clock the node was given: the other side does too.</remarks>
internal sealed class Keepalive(Connection connection, TimeSpan silenceMax, Action send)
{
    // A little less than one wait, so that each wait in which nothing comes is followed by a sign.
    private static readonly TimeSpan Interval = 0.8 * ConnectionStream.WaitMax;

    private long _sentAt = ThreadTime.Instance.GetTimestamp();

    /// <summary>For <see cref="Connection.WhileReceiving"/>.</summary>
    public void Check()
    {
        if (connection.Silence >= silenceMax)
            connection.Close(string.Create(CultureInfo.InvariantCulture, $"nothing was received from it for {silenceMax.TotalSeconds:0.#} s"));
        else
            SendIfDue();
    }

    public void SendIfDue()
    {
        long now = ThreadTime.Instance.GetTimestamp();
        if (ThreadTime.Instance.GetElapsedTime(_sentAt, now) < Interval)
            return;
        _sentAt = now;
        send();
    }
}
