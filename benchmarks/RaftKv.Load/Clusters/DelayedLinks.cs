using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;

namespace RaftKv.Load.Clusters;

/// <summary>Loopback relays that delay each direction by half a round trip. Bytes do not wait for the delay of earlier bytes.</summary>
internal sealed class DelayedLinks(TimeSpan roundTrip) : IDisposable
{
    private const int ChunksInFlightMax = 4096;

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
            while (from.Receive(buffer) is > 0 and var count)
                chunks.Add((Stopwatch.GetTimestamp(), buffer[..count]));
        }
        finally
        {
            chunks.CompleteAdding();
        }
    }
}
