using System.Net.Security;
using System.Net.Sockets;
using RaftKv.Node.Tests.Support;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Tests.Transport;

/// <summary>Source: <see cref="SharedSecretHandshake"/>; docs/internals/wire.md, Shared secret.</summary>
public sealed class SharedSecretTests : IAsyncDisposable
{
    private const int RefusedEvent = 23;
    private const string Secret = "correct horse battery staple";

    private readonly List<TcpMember> _open = [];
    private readonly TestAuthority _authority = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Members_with_the_same_secret_can_communicate(bool secure)
    {
        TcpMember one = Member(1, Secret, secure);
        TcpMember two = Member(2, Secret, secure);
        TcpTransport transport = one.Start((2, two.Address));
        two.Start((1, one.Address));
        await Until.True(
            () =>
            {
                transport.Send(new TimeoutNow { Header = new(default, one.Id, two.Id, new Term(1)) });
                transport.Flush();
                return !two.Received.Messages.IsEmpty;
            },
            "a message arrives");
        Assert.DoesNotContain(Secret, string.Join(' ', one.Log.LinesOf(RefusedEvent)), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(Secret, "another secret of somebody", "it has another shared secret")]
    [InlineData(Secret, null, "it does not speak TLS")]
    public async Task A_peer_with_a_wrong_or_missing_secret_is_refused_with_the_reason(string? requested, string? shown, string reason)
    {
        TcpMember one = Member(1, requested, secure: false);
        one.Start();
        PeerConnector connector = new(Options(shown), () => "");
        (PeerConnection? connection, string reported) =
            await Task.Run(() => connector.Connect(one.Id, one.Address, ConnectionPurpose.Messages, default), Token);
        Assert.Null(connection);
        Assert.Equal($"it refused us: {reason}", reported);
        await Until.True(() => one.Log.LinesOf(RefusedEvent).Length > 0, "the refusal is logged");
        Assert.Contains($": {reason}. ", Assert.Single(one.Log.LinesOf(RefusedEvent)), StringComparison.Ordinal);
    }

    // A peer that only echoes the handshake does not know the secret.
    [Fact]
    public async Task A_reflected_proof_is_rejected()
    {
        using Socket listener = Loopback.Bind();
        listener.Listen();
        PeerConnector connector = new(Options(Secret), () => "");
        Task<(PeerConnection? Connection, string Reported)> connecting =
            Task.Run(() => connector.Connect(new NodeId(1), Loopback.AddressOf(listener), ConnectionPurpose.Messages, default), Token);
        await using SslStream echo = new(new NetworkStream(await listener.AcceptAsync(Token), ownsSocket: true));
        await echo.AuthenticateAsServerAsync(TlsKeyImporter.EnsureUsable(_authority.Issue(1).Certificate));
        byte[] output = new byte[36];
        for (int part = 0; part < 2; part++)
        {
            await echo.ReadExactlyAsync(output, Token);
            await echo.WriteAsync(output, Token);
        }
        (PeerConnection? connection, string reported) = await connecting;
        Assert.Null(connection);
        Assert.Equal("it has another shared secret", reported);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (TcpMember member in _open)
            await member.DisposeAsync();
        _authority.Dispose();
    }

    private TcpMember Member(long id, string? secret, bool secure)
    {
        TcpMember member =
            new(id) { SharedSecret = secret, Certificates = secure ? new SettableCertificates(_authority.Issue(id)) : null };
        _open.Add(member);
        return member;
    }

    private static TcpTransportOptions Options(string? secret) => new()
    {
        Self = new NodeId(2),
        ClusterId = "orders",
        Peers = TcpMember.Map(),
        Listener = null!,
        SharedSecret = secret,
        Seed = 1,
        HandshakeTimeout = Until.WaitLimit,
    };
}
