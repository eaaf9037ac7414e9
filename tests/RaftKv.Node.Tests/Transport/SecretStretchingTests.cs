using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using RaftKv.Node.Tests.Support;
using RaftKv.Node.Transport;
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
        Requires.Tls();
        byte[] nonce = [.. new byte[24], .. "pbkdf2v1"u8];
        byte[] key = Rfc2898DeriveBytes.Pbkdf2(Plain, "raftkv shared secret"u8, 100_000, HashAlgorithmName.SHA256, 32);

        (byte[] theirs, byte[] proof, byte[] binding) = await RespondAsync(Options(), nonce);

        Assert.Equal(Prove(key, "raftkv connects", theirs, nonce, binding), proof);
    }

    [Fact]
    public async Task The_legacy_proof_is_withheld_until_a_member_of_an_earlier_release_has_authenticated()
    {
        Requires.Tls();
        TcpTransportOptions options = Options();
        byte[] nonce = new byte[32];
        Assert.Empty((await RespondAsync(options, nonce)).Proof);

        options.LegacyAuthentication.OnLegacyMemberSeen();
        (byte[] theirs, byte[] proof, byte[] binding) = await RespondAsync(options, nonce);

        Assert.Equal(Prove(Plain, "raftkv connects", theirs, nonce, binding), proof);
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
        Requires.Tls();
        await using TcpMember member = new(1) { SharedSecret = Secret };
        member.Start();
        await using NetworkStream plain = new(await Loopback.ConnectAsync(member.Address), ownsSocket: true);
        await using SslStream stream = new(plain, false, (_, shown, _, _) => shown is not null);
        await stream.AuthenticateAsClientAsync("");
        byte[] binding = stream.RemoteCertificate!.GetCertHash(HashAlgorithmName.SHA256);
        byte[] nonce = new byte[32];

        await SendAsync(stream, nonce);
        byte[] theirs = await ReceiveAsync(stream);
        await SendAsync(stream, Prove(Plain, "raftkv connects", nonce, theirs, binding));

        Assert.Equal(Prove(Plain, "raftkv accepts", nonce, theirs, binding), await ReceiveAsync(stream));
    }

    private static TcpTransportOptions Options() => new()
    {
        Self = new NodeId(2), ClusterId = "orders", Peers = TcpMember.Map(), Listener = null!, SharedSecret = Secret, Seed = 1,
        HandshakeTimeout = Until.WaitLimit,
    };

    // Returns the dialer's nonce and proof, and the certificate's hash. The proof is empty if the dialer closed the connection instead.
    private static async Task<(byte[] Nonce, byte[] Proof, byte[] Binding)> RespondAsync(TcpTransportOptions options, byte[] nonce)
    {
        using Socket listener = Loopback.Bind();
        listener.Listen();
        Task dialing = Task.Run(() =>
            new PeerConnector(options, () => "").Connect(new NodeId(1), Loopback.AddressOf(listener), ConnectionPurpose.Messages, default));
        await using SslStream stream = new(new NetworkStream(await listener.AcceptAsync(), ownsSocket: true));
        X509Certificate2 certificate = new CertificateChain("acceptor").WithKey;
        await stream.AuthenticateAsServerAsync(TlsKeyImporter.EnsureUsable(certificate));
        byte[] theirs = await ReceiveAsync(stream);
        await SendAsync(stream, nonce);
        byte[] proof = await ReceiveAsync(stream);
        stream.Close();
        await dialing;
        return (theirs, proof, certificate.GetCertHash(HashAlgorithmName.SHA256));
    }

    private static byte[] Prove(byte[] key, string side, byte[] dialers, byte[] acceptors, byte[] binding) =>
        HMACSHA256.HashData(key, (byte[])[.. Encoding.ASCII.GetBytes(side), .. dialers, .. acceptors, .. binding]);

    private static ValueTask SendAsync(Stream stream, byte[] part) => stream.WriteAsync((byte[])[.. "RKS1"u8, .. part]);

    private static async Task<byte[]> ReceiveAsync(Stream stream)
    {
        byte[] part = new byte[36];
        return await stream.ReadAtLeastAsync(part, part.Length, throwOnEndOfStream: false) == part.Length ? part[4..] : [];
    }
}
