using RaftKv.Node.Threads;

namespace RaftKv.Node.Transport;

/// <summary>The time by which connections are judged. It is real time regardless of the node's configured clock, as it is for the network.</summary>
internal static class ConnectionTime
{
    private static readonly long Origin = TimerThreadTimeProvider.Instance.GetTimestamp();

    public static TimeSpan Now => TimerThreadTimeProvider.Instance.GetElapsedTime(Origin);
}
