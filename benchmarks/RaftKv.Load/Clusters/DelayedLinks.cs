using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;

namespace RaftKv.Load.Clusters;

/// <summary>Loopback relays that delay each direction by half a round trip. Bytes do not wait for the delay of earlier bytes.</summary>
/// <param name="roundTrip">The added latency of both directions together.</param>
/// <param name="bytesPerSecond">The bandwidth of each direction of each connection, or null for no limit.</param>
internal sealed class DelayedLinks(TimeSpan roundTrip, int? bytesPerSecond = null) : IDisposable
{
    private const int ChunksInFlightMax = 4096;
    private const int LimitedBufferBytes = 256 * 1024;

    // A relay that was scheduled late may catch up by 10 ms, so that a busy machine does not lower the bandwidth.
    private static readonly long CatchUpTicks = Stopwatch.Frequency / 100;

    private readonly ConcurrentBag<Socket> _sockets = [];

    /// <summary>Returns an address whose connections lead to a port of this machine.</summary>
    public IPEndPoint RelayTo(int port)
    {
        Socket listener = Loopback.Bind();
        _sockets.Add(listener);
        listener.Listen();
        RunUntilClosed(listener, () =>
        {
            while (true)
                Relay(listener.Accept(), port);
        });
        return (IPEndPoint)listener.LocalEndPoint!;
    }

    public void Dispose()
    {
        while (_sockets.TryTake(out Socket? socket))
            socket.Dispose();
    }

    // Threads, because the timers of the pool are several milliseconds late.
    private static void RunUntilClosed(Socket socket, Action work) => new Thread(() =>
    {
        try
        {
            work();
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            socket.Dispose();
        }
    })
    { IsBackground = true }.Start();

    private void Relay(Socket client, int port) => RunUntilClosed(client, () =>
    {
        Socket server = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        _sockets.Add(client);
        _sockets.Add(server);
        server.Connect(IPAddress.Loopback, port);
        RunUntilClosed(server, () => Forward(server, client));
        Forward(client, server);
    });

    private void Forward(Socket from, Socket to)
    {
        to.NoDelay = true;
        // The kernel would grow the buffer to several megabytes, and so hide the backlog from the sender.
        if (bytesPerSecond is not null)
            from.ReceiveBufferSize = LimitedBufferBytes;
        BlockingCollection<(long ReceivedAt, byte[] Bytes)> chunks = new(ChunksInFlightMax);
        RunUntilClosed(from, () =>
        {
            foreach ((long receivedAt, byte[] bytes) in chunks.GetConsumingEnumerable())
            {
                Thread.Sleep((int)Math.Max(0, Math.Ceiling(((roundTrip / 2) - Stopwatch.GetElapsedTime(receivedAt)).TotalMilliseconds)));
                to.Send(bytes);
            }
            to.Shutdown(SocketShutdown.Send);
        });
        try
        {
            byte[] buffer = new byte[64 * 1024];
            long busyUntil = 0;
            while (from.Receive(buffer) is > 0 and var count)
            {
                if (bytesPerSecond is { } rate)
                {
                    long now = Stopwatch.GetTimestamp();
                    busyUntil = Math.Max(busyUntil, now - CatchUpTicks) + (count * Stopwatch.Frequency / rate);
                    if (Stopwatch.GetElapsedTime(now, busyUntil) is { TotalMilliseconds: >= 1 } wait)
                        Thread.Sleep(wait);
                }
                if (roundTrip == TimeSpan.Zero)
                    to.Send(buffer.AsSpan(0, count));
                else
                    chunks.Add((Stopwatch.GetTimestamp(), buffer[..count]));
            }
        }
        finally
        {
            chunks.CompleteAdding();
        }
    }
}
