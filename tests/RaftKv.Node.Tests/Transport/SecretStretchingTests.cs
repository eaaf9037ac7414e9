using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using RaftKv.Node.Tests.Support;
using RaftKv.Node.Transport;
using RaftKv.Node.Workers;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Transport;

/// <summary>Source: docs/internals/wire.md, Shared secret. The test plays the other side by that page.</summary>
public sealed class SecretStretchingTests
{
    private const string Secret = "correct horse battery staple";

    private static readonly byte[] Plain = Encoding.UTF8.GetBytes(Secret);

    [Fact]
    public async Task The_proof_is_made_with_the_stretched_key()
    {
        Requires.SharedSecret();
        byte[] nonce = [.. new byte[24], .. "pbkdf2v1"u8];
        byte[] key = Rfc2898DeriveBytes.Pbkdf2(Plain, "raftkv shared secret"u8, 100_000, HashAlgorithmName.SHA256, 32);

        (byte[] theirs, byte[] proof) = await RespondAsync(Options(), nonce);

        Assert.Equal(Prove(key, "raftkv connects", theirs, nonce), proof);
    }

    [Fact]
    public async Task The_legacy_proof_is_withheld_until_a_member_of_an_earlier_release_has_authenticated()
    {
        Requires.SharedSecret();
        TcpTransportOptions options = Options();
        byte[] nonce = new byte[32];
        Assert.Empty((await RespondAsync(options, nonce)).Proof);

        options.LegacyAuthentication.OnLegacyMemberSeen();
        (byte[] theirs, byte[] proof) = await RespondAsync(options, nonce);

        Assert.Equal(Prove(Plain, "raftkv connects", theirs, nonce), proof);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Legacy_proofs_are_allowed_after_ten_seconds_unless_a_current_release_peer_was_seen(bool hasPeer)
    {
        ManualTime time = new();
        time.Advance(TimeSpan.FromSeconds(1));
        LegacyAuthenticationPolicy proofs = new(time);
        if (hasPeer)
            proofs.OnUpgradedMemberSeen();
        Assert.False(proofs.MaySendLegacyProof(ConnectionPurpose.Discovery));

        time.Advance(TimeSpan.FromSeconds(10));

        Assert.Equal(!hasPeer, proofs.MaySendLegacyProof(ConnectionPurpose.Discovery));
    }

    [Fact]
    public async Task A_dialer_of_an_earlier_release_is_accepted()
    {
        Requires.SharedSecret();
        await using TcpMember member = new(1) { SharedSecret = Secret };
        member.Start();
        await using NetworkStream stream = new(await Loopback.ConnectAsync(member.Address), ownsSocket: true);
        byte[] nonce = new byte[32];

        await SendAsync(stream, nonce);
        byte[] theirs = await ReceiveAsync(stream);
        await SendAsync(stream, Prove(Plain, "raftkv connects", nonce, theirs));

        Assert.Equal(Prove(Plain, "raftkv accepts", nonce, theirs), await ReceiveAsync(stream));
    }

    [Theory]
    [InlineData("${RAFTKV_SHARED_SECRET}", true)]
    [InlineData("$(RAFTKV_SHARED_SECRET)", true)]
    [InlineData("{{ .Values.secret }}", true)]
    [InlineData("<your shared secret>", true)]
    [InlineData("change-me-in-production", true)]
    [InlineData("xxxxxxxxxxxxxxxx", true)]
    [InlineData("q0Zr$7{Lm}9+vT2/8bWcE4hN", false)]
    [InlineData(Secret, false)]
    public void Placeholder_secrets_are_detected(string secret, bool isPlaceholder) =>
        Assert.Equal(isPlaceholder, PlaceholderSecretDetector.IsPlaceholder(secret));

    private static TcpTransportOptions Options() => new()
    {
        Self = new NodeId(2), ClusterId = "orders", Peers = TcpMember.Map(), Listener = null!, SharedSecret = Secret, Seed = 1,
        HandshakeTimeout = Until.WaitLimit,
    };

    // Returns the dialer's nonce and proof. The proof is empty if the dialer closed the connection instead.
    private static async Task<(byte[] Nonce, byte[] Proof)> RespondAsync(TcpTransportOptions options, byte[] nonce)
    {
        using Socket listener = Loopback.Bind();
        listener.Listen();
        Task dialing = Task.Run(() =>
            new PeerConnector(options, () => "").Connect(new NodeId(1), Loopback.AddressOf(listener), ConnectionPurpose.Messages, default));
        await using NetworkStream stream = new(await listener.AcceptAsync(), ownsSocket: true);
        byte[] theirs = await ReceiveAsync(stream);
        await SendAsync(stream, nonce);
        byte[] proof = await ReceiveAsync(stream);
        stream.Close();
        await dialing;
        return (theirs, proof);
    }

    private static byte[] Prove(byte[] key, string side, byte[] dialers, byte[] acceptors) =>
        HMACSHA256.HashData(key, (byte[])[.. Encoding.ASCII.GetBytes(side), .. dialers, .. acceptors]);

    private static ValueTask SendAsync(Stream stream, byte[] part) => stream.WriteAsync((byte[])[.. "RKS1"u8, .. part]);

    private static async Task<byte[]> ReceiveAsync(Stream stream)
    {
        byte[] part = new byte[36];
        return await stream.ReadAtLeastAsync(part, part.Length, throwOnEndOfStream: false) == part.Length ? part[4..] : [];
    }
}
