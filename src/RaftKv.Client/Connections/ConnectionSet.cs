using Microsoft.Extensions.Logging;
using RaftKv.Node.Threads;

namespace RaftKv.Client.Connections;

/// <summary>All endpoints. They are asked in turn; those that failed lately only when all have.</summary>
internal sealed class ConnectionSet(
    IReadOnlyList<Uri> addresses, RaftKvClientOptions options, ChannelFactory channels, TimeProvider time, ILogger log) : IDisposable
{
    private readonly Connection[] _all = [.. addresses.Select(address => new Connection(address, options, channels, time, log))];

    // Many clients that start together begin at different members.
    private uint _turn = (uint)Scheduler.Of(time).NextRandom();

    public int Count => _all.Length;

    public IReadOnlyList<Connection> All => _all;

    /// <summary>How long to wait for an endpoint's first answer; with others to turn to, a part of a request's time at most.</summary>
    public TimeSpan Patience { get; } = addresses.Count == 1
        ? options.RequestTimeout
        : TimeSpan.FromTicks(Math.Min(options.ConnectTimeout.Ticks, options.RequestTimeout.Ticks / (addresses.Count + 1)));

    /// <summary>Whom to ask. An endpoint that is not reached yet is passed over while another one is, and connected meanwhile.</summary>
    public Connection Next()
    {
        uint turn = Interlocked.Increment(ref _turn);
        Connection? unreached = null;
        for (uint i = 0; i < _all.Length; i++)
        {
            Connection next = _all[(turn + i) % _all.Length];
            if (next.IsResting)
                continue;
            if (next.IsReached)
                return next;
            next.ProbeAside();
            unreached ??= next;
        }
        return unreached ?? _all[turn % _all.Length];
    }

    /// <summary>The pause after a number of failed attempts: only once all endpoints have failed, longer each round, and with jitter.</summary>
    /// <remarks>The first pause is about as long as the election after a leader's process has died.</remarks>
    public TimeSpan PauseAfter(int failures)
    {
        if (failures % Count != 0)
            return TimeSpan.Zero;
        double jitter = 0.5 + ((Scheduler.Of(time).NextRandom() & 1023) / 1024.0);
        return TimeSpan.FromMilliseconds(Math.Min(1000, 5 << Math.Min(failures / Count, 8)) * jitter);
    }

    public void Dispose()
    {
        foreach (Connection connection in _all)
            connection.Dispose();
    }
}
