using System.Net;
using System.Net.Sockets;

namespace RaftKv.Tests.Support;

/// <summary>Sockets on 127.0.0.1 whose ports the system chose.</summary>
internal static class Loopback
{
    public static Socket Bind(int port = 0)
    {
        Socket socket = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        socket.Bind(new IPEndPoint(IPAddress.Loopback, port));
        return socket;
    }

    public static IPEndPoint AddressOf(Socket socket) => (IPEndPoint)socket.LocalEndPoint!;

    public static async Task<Socket> ConnectAsync(EndPoint address)
    {
        Socket socket = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(address);
        return socket;
    }

    /// <summary>Reads until the peer closes, and returns all bytes received.</summary>
    public static async Task<byte[]> ReadToEndAsync(Socket socket)
    {
        using MemoryStream output = new();
        byte[] buffer = new byte[4096];
        try
        {
            while (true)
            {
                int count = await socket.ReceiveAsync(buffer, SocketFlags.None).WaitAsync(Until.WaitLimit);
                if (count == 0)
                    return output.ToArray();
                output.Write(buffer, 0, count);
            }
        }
        catch (SocketException)
        {
            return output.ToArray();
        }
    }
}
