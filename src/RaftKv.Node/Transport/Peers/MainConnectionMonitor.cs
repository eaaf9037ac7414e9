namespace RaftKv.Node.Transport;

/// <summary>
/// Tracks when a peer's main connection last delivered a byte, across reconnects. Its urgent connection counts only while that was recent. Otherwise
/// heartbeats would keep a leader in office that cannot send entries. Thread-safe.
/// </summary>
internal sealed class MainConnectionMonitor
{
    private const long Never = long.MinValue / 2;

    private long _deliveredAtTicks = Never;

    /// <summary>Records bytes that follow a handshake. They need not complete a frame.</summary>
    public void OnBytesDelivered(TimeSpan now) => Volatile.Write(ref _deliveredAtTicks, now.Ticks);

    public bool IsDelivering(TimeSpan electionTimeout, TimeSpan now) => now.Ticks - Volatile.Read(ref _deliveredAtTicks) < electionTimeout.Ticks;
}
