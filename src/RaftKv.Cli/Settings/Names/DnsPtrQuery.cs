using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;

namespace RaftKv.Cli.Settings;

/// <summary>Asks a DNS server for the PTR records of an address (RFC 1035, section 4).</summary>
internal static class DnsPtrQuery
{
    private const int HeaderBytes = 12;
    private const int LabelsMax = 128;
    private const byte PtrRecordType = 12;
    private const byte TruncatedFlag = 0x02;
    private const byte CompressionPointerMask = 0xC0;

    /// <summary>Returns the names. The list is empty if the server has no record, does not respond in time, or sends a malformed response.</summary>
    public static IReadOnlyList<string> Resolve(IPEndPoint server, IPAddress address, TimeSpan timeout)
    {
        byte[] query = BuildQuery(address);
        try
        {
            byte[] response = QueryOverUdp(server, query, (int)timeout.TotalMilliseconds);
            if (response.Length >= HeaderBytes && (response[2] & TruncatedFlag) != 0)
                response = QueryOverTcp(server, query, (int)timeout.TotalMilliseconds);
            // The response repeats the id and the question.
            bool matchesQuery = response.AsSpan().StartsWith(query.AsSpan(0, 2))
                && response.AsSpan(HeaderBytes).StartsWith(query.AsSpan(HeaderBytes));
            return matchesQuery ? ReadNames(response, query.Length) : [];
        }
        catch (Exception e) when (e is SocketException or IOException or OperationCanceledException or ArgumentOutOfRangeException)
        {
            // Without a name, the caller rejects the certificate and logs the reason.
            return [];
        }
    }

    private static byte[] BuildQuery(IPAddress address)
    {
        byte[] bytes = address.GetAddressBytes();
        IEnumerable<string> labels = address.AddressFamily == AddressFamily.InterNetwork
            ? Enumerable.Reverse(bytes).Select(part => $"{part}").Append("in-addr")
            : Convert.ToHexStringLower(bytes).Reverse().Select(digit => $"{digit}").Append("ip6");
        IEnumerable<byte> name = labels.Append("arpa").Append("").SelectMany(label => Encoding.ASCII.GetBytes(label).Prepend((byte)label.Length));
        // Recursion desired, one question, class IN.
        return [.. RandomNumberGenerator.GetBytes(2), 1, 0, 0, 1, 0, 0, 0, 0, 0, 0, .. name, 0, PtrRecordType, 0, 1];
    }

    private static byte[] QueryOverUdp(IPEndPoint server, byte[] query, int timeoutMilliseconds)
    {
        using Socket socket = new(server.AddressFamily, SocketType.Dgram, ProtocolType.Udp) { ReceiveTimeout = timeoutMilliseconds };
        socket.Connect(server);
        socket.Send(query);
        byte[] response = new byte[4096];
        return response[..socket.Receive(response)];
    }

    private static byte[] QueryOverTcp(IPEndPoint server, byte[] query, int timeoutMilliseconds)
    {
        using Socket socket = new(server.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { ReceiveTimeout = timeoutMilliseconds };
        using (CancellationTokenSource timeout = new(TimeSpan.FromMilliseconds(timeoutMilliseconds), TimeProvider.System))
            socket.ConnectAsync(server, timeout.Token).AsTask().GetAwaiter().GetResult();
        using NetworkStream stream = new(socket);
        stream.Write([0, (byte)query.Length, .. query]);
        byte[] lengthPrefix = new byte[2];
        stream.ReadExactly(lengthPrefix);
        byte[] response = new byte[ReadUInt16(lengthPrefix, 0)];
        stream.ReadExactly(response);
        return response;
    }

    private static List<string> ReadNames(byte[] response, int offset)
    {
        List<string> names = [];
        for (int recordsLeft = ReadUInt16(response, 6); recordsLeft > 0; recordsLeft--)
        {
            // The owner's name, then type, class, time to live and the length of the data.
            offset = ReadName(response, offset).End;
            if (ReadUInt16(response, offset) == PtrRecordType)
                names.Add(ReadName(response, offset + 10).Name);
            offset += 10 + ReadUInt16(response, offset + 8);
        }
        return names;
    }

    private static (string Name, int End) ReadName(byte[] response, int offset)
    {
        List<string> labels = [];
        int? endOffset = null;
        for (int step = 0; step < LabelsMax; step++)
        {
            byte length = response.AsSpan(offset, 1)[0];
            if (length == 0)
                return (string.Join('.', labels), endOffset ?? offset + 1);
            if (length >= CompressionPointerMask)
            {
                endOffset ??= offset + 2;
                offset = ReadUInt16(response, offset) & 0x3FFF;
                continue;
            }
            labels.Add(Encoding.ASCII.GetString(response.AsSpan(offset + 1, length)));
            offset += 1 + length;
        }
        throw new IOException("A name in the DNS response is not terminated.");
    }

    private static int ReadUInt16(byte[] bytes, int offset) => BinaryPrimitives.ReadUInt16BigEndian(bytes.AsSpan(offset, 2));
}
