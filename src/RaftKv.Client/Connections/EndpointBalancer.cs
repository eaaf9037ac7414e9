using Microsoft.Extensions.Logging;
using RaftKv.Node.Threads;

namespace RaftKv.Client.Connections;

/// <summary>All endpoints, used round-robin. Endpoints in backoff are used only if all are in backoff.</summary>
internal sealed class EndpointBalancer(
    IReadOnlyList<Uri> addresses, RaftKvClientOptions options, ChannelFactory channelFactory, TimeProvider time, ILogger log) : IDisposable
{
    private readonly EndpointConnection[] _connections =
        [.. addresses.Select(address => new EndpointConnection(address, options, channelFactory, time, log))];

    // A random start spreads clients that start together over the members.
    private uint _roundRobinCounter = (uint)Scheduler.FromTimeProvider(time).NextRandom();

    public int Count => _connections.Length;

    public TimeSpan RequestTimeout { get; } = options.RequestTimeout;

    public IReadOnlyList<EndpointConnection> Connections => _connections;

    /// <summary>How long to wait for an endpoint's probe. With several endpoints, it is only a fraction of the request timeout.</summary>
    public TimeSpan ProbeTimeout { get; } = addresses.Count == 1
        ? options.RequestTimeout
        : TimeSpan.FromTicks(Math.Min(options.ConnectTimeout.Ticks, options.RequestTimeout.Ticks / (addresses.Count + 1)));

    /// <summary>Chooses the next endpoint. It prefers connected endpoints, and connects the others in the background.</summary>
    public EndpointConnection NextConnection()
    {
        uint startIndex = Interlocked.Increment(ref _roundRobinCounter);
        EndpointConnection? unconnectedEndpoint = null;
        for (uint i = 0; i < _connections.Length; i++)
        {
            EndpointConnection candidate = _connections[(startIndex + i) % _connections.Length];
            if (candidate.IsInBackoff)
                continue;
            if (candidate.IsConnected)
                return candidate;
            candidate.ProbeInBackground();
            unconnectedEndpoint ??= candidate;
        }
        return unconnectedEndpoint ?? _connections[startIndex % _connections.Length];
    }

    /// <summary>The client's clock.</summary>
    public TimeProvider TimeProvider => time;

    /// <summary>Returns the delay before a retry. It is zero until all endpoints have failed, and then grows exponentially, with jitter.</summary>
    /// <remarks>The first pause is about as long as the election after a leader's process has died.</remarks>
    public TimeSpan RetryDelay(int failureCount)
    {
        if (failureCount % Count != 0)
            return TimeSpan.Zero;
        double jitter = 0.5 + ((Scheduler.FromTimeProvider(time).NextRandom() & 1023) / 1024.0);
        return Backoff.DelayAfterFailures(TimeSpan.FromMilliseconds(10), TimeSpan.FromSeconds(1), failureCount / Count) * jitter;
    }

    public void Dispose()
    {
        foreach (EndpointConnection connection in _connections)
            connection.Dispose();
    }
}
