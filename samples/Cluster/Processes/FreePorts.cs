using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;

namespace RaftKv.Samples.Cluster.Processes;

/// <summary>Picks TCP ports that nobody listens on, and that no other user of this class picks while this process lives.</summary>
/// <remarks>
/// A port is unused before its member starts and during a restart, so probing it is not enough. A process reserves a block of ten ports by binding
/// the UDP port with the block's first number. The ports lie below the ephemeral range, so no outgoing connection takes them either.
/// </remarks>
internal static class FreePorts
{
    // Browsers refuse some lower ports. The clusters in tests/Released have higher ones.
    private const int First = 10_240;
    private const int End = 23_700;
    private const int BlockSize = 10;
    private const int Blocks = (End - First) / BlockSize;

    private static readonly Lock Lock = new();
    private static readonly List<Socket> Reservations = [];
    private static int _next;

    public static IReadOnlyList<IPEndPoint> Pick(int count) =>
        [.. Enumerable.Range(0, count).Select(_ => new IPEndPoint(IPAddress.Loopback, Next()))];

    public static int Next()
    {
        lock (Lock)
        {
            if (_next % BlockSize == 0)
                _next = ReserveBlock();
            return _next++;
        }
    }

    /// <summary>Reserves ten consecutive ports, and returns the first, which is a multiple of ten.</summary>
    public static int ReserveBlock()
    {
        int start = RandomNumberGenerator.GetInt32(Blocks);
        for (int i = 0; i < Blocks; i++)
        {
            int first = First + ((start + i) % Blocks * BlockSize);
            if (TryReserve(first) is not { } reservation)
                continue;
            lock (Lock)
                Reservations.Add(reservation);
            if (Enumerable.Range(first, BlockSize).All(IsFree))
                return first;
        }
        throw new IOException($"No {BlockSize} consecutive ports are free between {First} and {End}.");
    }

    /// <summary>Reserves a port's number until the result is disposed of. Returns null if the number is reserved already.</summary>
    public static Socket? TryReserve(int port) => TryBind(new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp), port);

    // The probe does not listen. A child process that is being started holds a copy of each socket for a moment, and would block the port.
    private static bool IsFree(int port)
    {
        using Socket? probe = TryBind(new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp), port);
        return probe is not null;
    }

    private static Socket? TryBind(Socket socket, int port)
    {
        try
        {
            socket.Bind(new IPEndPoint(IPAddress.Loopback, port));
            return socket;
        }
        catch (SocketException e) when (e.SocketErrorCode is SocketError.AddressAlreadyInUse or SocketError.AccessDenied)
        {
            socket.Dispose();
            return null;
        }
    }
}
