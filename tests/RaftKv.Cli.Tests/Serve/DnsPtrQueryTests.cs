using System.Net;
using System.Net.Sockets;
using System.Text;
using RaftKv.Cli.Settings;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Cli.Tests.Serve;

/// <summary>The server's reverse lookup, against a DNS server on loopback.</summary>
public sealed class DnsPtrQueryTests
{
    // Two PTR records. Their owner is a pointer to the question, and the second name ends in a pointer into the first.
    private static byte[] PtrRecords(int at) =>
    [
        0xC0, 12, 0, 12, 0, 1, 0, 0, 0, 9, 0, 11, 4, .. "node"u8, 4, .. "test"u8, 0,
        0xC0, 12, 0, 12, 0, 1, 0, 0, 0, 9, 0, 9, 1, .. "a"u8, 4, .. "etcd"u8, 0xC0, (byte)(at + 17),
    ];

    [Theory]
    [InlineData("10.1.2.3", "\u00013\u00012\u00011\u000210\u0007in-addr\u0004arpa")]
    [InlineData("fd00::1", "\u00010\u00010\u0001d\u0001f\u0003ip6\u0004arpa")]
    public async Task Every_name_of_the_response_is_returned(string address, string question)
    {
        IReadOnlyList<string> names = await QueryAsync(address, query =>
        {
            Assert.Contains(question, Encoding.ASCII.GetString(query), StringComparison.Ordinal);
            return Response(query, PtrRecords(query.Length));
        });

        Assert.Equal(["node.test", "a.etcd.test"], names);
    }

    [Theory]
    [InlineData("shop_etcd_1")]
    [InlineData("xn--bcher-kva")]
    public async Task A_name_is_spelled_as_in_a_certificate(string label)
    {
        byte[] name = [(byte)label.Length, .. Encoding.ASCII.GetBytes(label), 4, .. "test"u8, 0];
        byte[] record = [0xC0, 12, 0, 12, 0, 1, 0, 0, 0, 9, 0, (byte)name.Length, .. name];

        Assert.Equal([$"{label}.test", $"{label}.test"], await QueryAsync("10.1.2.3", query => Response(query, [.. record, .. record])));
    }

    [Fact]
    public void A_server_that_does_not_respond_yields_no_names()
    {
        RequireCustomPorts();
        using UdpClient server = new(new IPEndPoint(IPAddress.Loopback, 0));

        Assert.Empty(DnsPtrQuery.Resolve((IPEndPoint)server.Client.LocalEndPoint!, IPAddress.Parse("10.1.2.3"), TimeSpan.FromMilliseconds(20)));
    }

    [Fact]
    public async Task A_truncated_looping_or_mismatched_response_yields_no_names()
    {
        for (int missing = 1; missing < 80; missing++)
            Assert.Empty(await QueryAsync("10.1.2.3", query => Response(query, PtrRecords(query.Length))[..^missing]));
        Assert.Empty(await QueryAsync("10.1.2.3", query => Response(query, [0xC0, (byte)query.Length])));
        Assert.Empty(await QueryAsync("10.1.2.3", query => Response([(byte)~query[0], .. query[1..]], PtrRecords(query.Length))));
    }

    [Fact]
    public async Task A_truncated_response_is_requested_again_over_TCP()
    {
        RequireCustomPorts();
        // The test needs the same port for TCP and UDP, and the reservation itself holds the first UDP port of the block.
        using TcpListener listener = new(IPAddress.Loopback, FreePorts.ReserveBlock() + 1);
        listener.Start();
        Task served = OnThread(() =>
        {
            using TcpClient client = listener.AcceptTcpClient();
            using BinaryReader reader = new(client.GetStream());
            byte[] query = reader.ReadBytes(reader.ReadBytes(2)[1]);
            byte[] response = Response(query, PtrRecords(query.Length));
            client.GetStream().Write([0, (byte)response.Length, .. response]);
        });

        IReadOnlyList<string> names =
            await QueryAsync("10.1.2.3", query => [.. query[..2], 0x83, .. query[3..]], ((IPEndPoint)listener.LocalEndpoint).Port);

        await served.WaitAsync(Until.WaitLimit);
        Assert.Equal(["node.test", "a.etcd.test"], names);
    }

    private static byte[] Response(byte[] query, byte[] records) => [.. query[..2], 0x81, 0x80, 0, 1, 0, 2, .. query[8..], .. records];

    private static Task OnThread(Action serve) =>
        Task.Factory.StartNew(serve, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    // The server never makes this query on Windows, which has no /etc/resolv.conf.
    private static void RequireCustomPorts() => Assert.SkipWhen(OperatingSystem.IsWindows(), "The resolver of Windows queries only port 53.");

    private static async Task<IReadOnlyList<string>> QueryAsync(string address, Func<byte[], byte[]> respond, int port = 0)
    {
        RequireCustomPorts();
        using UdpClient server = new(new IPEndPoint(IPAddress.Loopback, port));
        IPEndPoint endPoint = (IPEndPoint)server.Client.LocalEndPoint!;
        // The resolver repeats a query whose response is invalid. An empty datagram stops the server.
        Task served = OnThread(() =>
        {
            IPEndPoint? client = null;
            while (server.Receive(ref client) is [_, ..] query)
                server.Send(respond(query), client);
        });
        IReadOnlyList<string> names = [];
        await OnThread(() => names = DnsPtrQuery.Resolve(endPoint, IPAddress.Parse(address), Until.WaitLimit));
        await server.SendAsync(ReadOnlyMemory<byte>.Empty, endPoint);
        await served.WaitAsync(Until.WaitLimit);
        return names;
    }
}
