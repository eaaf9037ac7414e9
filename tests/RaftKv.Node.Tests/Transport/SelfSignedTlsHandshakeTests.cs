using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Text;
using RaftKv.Node.Tests.Support;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Tests.Transport;

/// <summary>Source: <see cref="SelfSignedTlsHandshake"/>; docs/internals/wire.md, Shared secret.</summary>
public sealed class SelfSignedTlsHandshakeTests : IAsyncDisposable
{
    private const string Old = "correct horse battery staple";
    private const string New = "another secret of the cluster";
    private const string Another = "it refused us: it has another shared secret";

    private readonly List<TcpMember> _open = [];

    public SelfSignedTlsHandshakeTests() => Requires.Tls();

    [Theory]
    [InlineData(null)]
    [InlineData(Old)]
    public async Task Traffic_is_readable_in_transit_only_without_a_secret(string? secret)
    {
        TcpMember member = Start(secret, null);
        using MemoryStream seen = new();
        Assert.Equal("", await ConnectThroughAsync(member, (near, far) => Task.WhenAny(CopyAsync(near, far, seen), far.CopyToAsync(near))));
        Assert.Equal(secret is null, Encoding.Latin1.GetString(seen.ToArray()).Contains("orders", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_proxy_that_terminates_tls_and_relays_the_proofs_is_refused()
    {
        using TestAuthority authority = new();
        string reported = await ConnectThroughAsync(Start(Old, null), async (near, far) =>
        {
            await using SslStream asServer = new(near);
            await using SslStream asClient = new(far, false, (_, shown, _, _) => shown is not null);
            await asServer.AuthenticateAsServerAsync(TlsKeyImporter.EnsureUsable(authority.Issue(1).Certificate));
            await asClient.AuthenticateAsClientAsync("");
            await Task.WhenAny(asServer.CopyToAsync(asClient), asClient.CopyToAsync(asServer));
        });
        Assert.Equal(Another, reported);
    }

    [Fact]
    public async Task A_member_with_a_secret_neither_accepts_nor_opens_plain_connections()
    {
        using Socket plain = await Loopback.ConnectAsync(Start(Old, null).Address);
        await plain.SendAsync("RKS1"u8.ToArray());
        Assert.Contains("it does not speak TLS", Encoding.UTF8.GetString(await Loopback.ReadToEndAsync(plain)), StringComparison.Ordinal);
        Assert.StartsWith("the TLS handshake failed", Connect(Start(null, null).Address, Old, null), StringComparison.Ordinal);
    }

    [Long]
    [Fact]
    public void During_a_secret_rotation_members_connect_only_if_they_are_at_most_one_step_apart()
    {
        (string Secret, string? Previous)[] steps = [(Old, null), (New, Old), (New, null)];
        for (int listener = 0; listener < steps.Length; listener++)
        {
            TcpMember member = Start(steps[listener].Secret, steps[listener].Previous);
            for (int dialer = 0; dialer < steps.Length; dialer++)
            {
                string reported = Connect(member.Address, steps[dialer].Secret, steps[dialer].Previous);
                Assert.Equal(Math.Abs(listener - dialer) < 2 ? "" : Another, reported);
            }
        }
    }

    // Sends more than a socket accepts at once, so that another thread has to send the bytes that TLS has buffered.
    [Fact]
    public async Task All_messages_arrive_in_order_after_back_pressure()
    {
        const int Rounds = 150_000;
        TcpMember one = Open(new TcpMember(1) { SharedSecret = Old });
        TcpMember two = Open(new TcpMember(2) { SharedSecret = Old });
        TaskCompletionSource room = new();
        one.Received.Room = room.Task;
        one.Start((2, two.Address));
        TcpTransport from = two.Start((1, one.Address));
        await Until.True(() => from.PeerFormats.Count > 0, "they are connected");
        for (int round = 0; round < Rounds; round++)
        {
            from.Send(new Heartbeat { Header = new(default, two.Id, one.Id, new Term(1)), Commit = LogIndex.Zero, Round = round });
            if (round % 500 == 499)
                from.Flush();
        }
        room.SetResult();
        await Until.True(() => one.Received.Messages.Count == Rounds, "all have arrived");
        Assert.True(one.Received.Messages.Index().All(message => ((Heartbeat)message.Item).Round == message.Index));
    }

    public async ValueTask DisposeAsync()
    {
        foreach (TcpMember member in _open)
            await member.DisposeAsync();
    }

    // Returns the reason for the refusal, or an empty string if the connection was accepted.
    private static string Connect(EndPoint address, string? secret, string? previous)
    {
        TcpTransportOptions options = new()
        {
            Self = new NodeId(2),
            ClusterId = "orders",
            Peers = TcpMember.Map(),
            Listener = null!,
            SharedSecret = secret,
            PreviousSharedSecret = previous,
            Seed = 1,
            HandshakeTimeout = Until.WaitLimit,
        };
        (PeerConnection? connection, string reported) =
            new PeerConnector(options, () => "").Connect(new NodeId(1), address, ConnectionPurpose.Membership, default);
        connection?.Dispose();
        return reported;
    }

    private static async Task<string> ConnectThroughAsync(TcpMember member, Func<Stream, Stream, Task> pass)
    {
        using Socket proxy = Loopback.Bind();
        proxy.Listen();
        Task<string> connecting = Task.Run(() => Connect(Loopback.AddressOf(proxy), member.SharedSecret, null));
        await using NetworkStream near = new(await proxy.AcceptAsync(), ownsSocket: true);
        await using NetworkStream far = new(await Loopback.ConnectAsync(member.Address), ownsSocket: true);
        await pass(near, far).WaitAsync(Until.WaitLimit);
        return await connecting;
    }

    private static async Task CopyAsync(Stream from, Stream to, MemoryStream seen)
    {
        byte[] bytes = new byte[4096];
        for (int count; (count = await from.ReadAsync(bytes)) > 0;)
        {
            seen.Write(bytes, 0, count);
            await to.WriteAsync(bytes.AsMemory(0, count));
        }
    }

    private TcpMember Start(string? secret, string? previous)
    {
        TcpMember member = Open(new TcpMember(1) { SharedSecret = secret, PreviousSharedSecret = previous });
        member.Start();
        return member;
    }

    private TcpMember Open(TcpMember member)
    {
        _open.Add(member);
        return member;
    }
}
