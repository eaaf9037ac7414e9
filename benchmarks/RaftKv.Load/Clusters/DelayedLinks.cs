using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;

namespace RaftKv.Load.Clusters;

/// <summary>Loopback relays that delay each direction by half a round trip. Bytes do not wait for the delay of earlier bytes.</summary>
/// <param name="roundTrip">The added latency of both directions together.</param>
/// <param name="bytesPerSecond">
/// The bandwidth that all connections to one relay share, or null for no limit. In the opposite direction, each connection has it alone.
/// </param>
internal sealed class DelayedLinks(TimeSpan roundTrip, int? bytesPerSecond = null) : IDisposable
{
    private const int ChunksInFlightMax = 4096;
    private const int LimitedBufferBytes = 256 * 1024;
    private const int PacketBytes = 1460;

    // Offsets in the first frame of a connection. See docs/internals/wire.md.
    private const int HelloSenderOffset = 16;
    private const int HelloPurposeOffset = 35;
    private const byte MainConnectionPurpose = 1;

    private readonly ConcurrentBag<Socket> _sockets = [];
    private readonly List<BandwidthLimit?> _limits = [];
    private readonly ConcurrentDictionary<int, TimeSpan> _mainConnectionDelays = [];

    /// <summary>
    /// Whether a relay's bandwidth limits everything that its member sends, instead of what it receives. The members must be numbered from 1 in
    /// the order of the relays, and connect without TLS.
    /// </summary>
    public bool LimitsUplinks { get; init; }

    /// <summary>Returns an address whose connections lead to a port of this machine.</summary>
    public IPEndPoint RelayTo(int port)
    {
        Socket listener = Loopback.Bind();
        _sockets.Add(listener);
        listener.Listen();
        BandwidthLimit? limit = CreateLimit();
        _limits.Add(limit);
        RunUntilClosed(listener, () =>
        {
            while (true)
                Relay(listener.Accept(), port, limit);
        });
        return (IPEndPoint)listener.LocalEndPoint!;
    }

    /// <summary>Changes the bandwidth of a limited relay. Relays are numbered in the order of their creation.</summary>
    public void Narrow(int relayIndex, int newBytesPerSecond) => _limits[relayIndex]!.BytesPerSecond = newBytesPerSecond;

    /// <summary>Delays what a member sends on its main connections, but not on its urgent ones. It needs <see cref="LimitsUplinks"/>.</summary>
    public void DelayMainConnections(int relayIndex, TimeSpan delay) => _mainConnectionDelays[relayIndex] = delay;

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

    private BandwidthLimit? CreateLimit() =>
        bytesPerSecond is { } rate ? new BandwidthLimit(LimitsUplinks ? PacketBytes : 16 * 1024) { BytesPerSecond = rate } : null;

    private void Relay(Socket client, int port, BandwidthLimit? limit) => RunUntilClosed(client, () =>
    {
        Socket server = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        _sockets.Add(client);
        _sockets.Add(server);
        server.Connect(IPAddress.Loopback, port);
        Func<TimeSpan>? getDelay = roundTrip == TimeSpan.Zero ? null : () => roundTrip / 2;
        RunUntilClosed(server, () => Forward(server, client, LimitsUplinks ? limit : CreateLimit(), getDelay));
        // The hello is sent in one piece.
        byte[] hello = new byte[HelloPurposeOffset + 1];
        if (!LimitsUplinks || client.Receive(hello, SocketFlags.Peek) < hello.Length)
        {
            Forward(client, server, limit, getDelay);
            return;
        }
        int sender = (int)BinaryPrimitives.ReadInt64LittleEndian(hello.AsSpan(HelloSenderOffset)) - 1;
        Forward(client, server, _limits[sender], hello[HelloPurposeOffset] == MainConnectionPurpose
            ? () => (roundTrip / 2) + _mainConnectionDelays.GetValueOrDefault(sender)
            : getDelay);
    });

    private static void Forward(Socket from, Socket to, BandwidthLimit? limit, Func<TimeSpan>? getDelay)
    {
        to.NoDelay = true;
        // The kernel would grow the buffer to several megabytes, and so hide the backlog from the sender.
        if (limit is not null)
            from.ReceiveBufferSize = LimitedBufferBytes;
        BlockingCollection<(long ReceivedAt, byte[] Bytes)> chunks = new(ChunksInFlightMax);
        RunUntilClosed(from, () =>
        {
            foreach ((long receivedAt, byte[] bytes) in chunks.GetConsumingEnumerable())
            {
                Thread.Sleep((int)Math.Max(0, Math.Ceiling((getDelay!() - Stopwatch.GetElapsedTime(receivedAt)).TotalMilliseconds)));
                to.Send(bytes);
            }
            to.Shutdown(SocketShutdown.Send);
        });
        try
        {
            byte[] buffer = new byte[64 * 1024];
            // The chunk's size is chosen once bytes have arrived. An earlier choice could block a link that has narrowed since for seconds.
            while (from.Poll(Timeout.InfiniteTimeSpan, SelectMode.SelectRead)
                && from.Receive(buffer.AsSpan(0, Math.Min(buffer.Length, limit?.ChunkBytesMax ?? int.MaxValue))) is > 0 and var count)
            {
                limit?.WaitFor(count);
                if (getDelay is null)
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

    // One queue, in which each connection has at most one chunk.
    private sealed class BandwidthLimit(int chunkBytesMin)
    {
        // A relay that was scheduled late may catch up by 10 ms, so that a busy machine does not lower the bandwidth.
        private static readonly long CatchUpTicks = Stopwatch.Frequency / 100;

        private readonly Lock _lock = new();
        private long _busyUntil;

        public int BytesPerSecond { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

        public int ChunkBytesMax => Math.Max(chunkBytesMin, BytesPerSecond / 100);

        public void WaitFor(int byteCount)
        {
            long now = Stopwatch.GetTimestamp(), sentAt;
            lock (_lock)
                sentAt = _busyUntil = Math.Max(_busyUntil, now - CatchUpTicks) + (byteCount * Stopwatch.Frequency / BytesPerSecond);
            if (Stopwatch.GetElapsedTime(now, sentAt) is { TotalMilliseconds: >= 1 } wait)
                Thread.Sleep(wait);
        }
    }
}
