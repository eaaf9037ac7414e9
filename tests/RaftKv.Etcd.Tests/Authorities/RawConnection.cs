using System.Buffers.Binary;
using System.Net.Sockets;
using System.Text;

namespace RaftKv.Etcd.Tests.Authorities;

/// <summary>An HTTP/2 connection without TLS that sends any authority, which <see cref="HttpClient"/> would refuse to do.</summary>
internal sealed class RawConnection(int port, Random random) : IDisposable
{
    private const byte Data = 0, Headers = 1, Reset = 3, GoAway = 7;

    private readonly TcpClient _socket = new("127.0.0.1", port) { NoDelay = true };
    private readonly HeaderEncoder _encoder = new(random);
    private int _stream = -1;

    /// <summary>Returns the body of the response, or null if the server has reset the stream or ended the connection.</summary>
    public async Task<string?> GetAsync(string path, string authority, string note = "")
    {
        using CancellationTokenSource deadline = new(Until.WaitLimit, TimeProvider.System);
        NetworkStream network = _socket.GetStream();
        _stream += 2;
        // The responses would use up the connection's window.
        byte[] request =
        [
            .. _stream == 1 ? HeaderEncoder.Preface : [], .. HeaderEncoder.Frame(type: 8, flags: 0, stream: 0, [0, 1, 0, 0]),
            .. _encoder.Encode(_stream, path, authority, note),
        ];
        await network.WriteAsync(request, deadline.Token);
        StringBuilder body = new();
        for (byte[] header = new byte[9]; ;)
        {
            await network.ReadExactlyAsync(header, deadline.Token);
            byte[] payload = new byte[BinaryPrimitives.ReadInt32BigEndian(header) >> 8];
            await network.ReadExactlyAsync(payload, deadline.Token);
            if (header[3] is Reset or GoAway)
                return null;
            if (header[3] == Data)
                body.Append(Encoding.Latin1.GetString(payload));
            if (header[3] is Data or Headers && (header[4] & 1) != 0)
                return body.ToString();
        }
    }

    public void Dispose() => _socket.Dispose();
}
