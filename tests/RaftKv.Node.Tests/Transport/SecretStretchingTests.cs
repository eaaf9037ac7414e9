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

    [Theory]
    [InlineData((int)ConnectionPurpose.Messages)]
    [InlineData((int)ConnectionPurpose.Membership)]
    [InlineData((int)ConnectionPurpose.Operator)]
    public async Task An_acceptor_that_asks_for_the_unstretched_key_gets_no_proof(int purpose)
    {
        Requires.Tls();

        Assert.Empty((await RespondAsync(Options(), nonce: new byte[32], (ConnectionPurpose)purpose)).Proof);
    }

    [Fact]
    public async Task A_dialer_that_offers_the_unstretched_key_is_refused_with_the_remedy()
    {
        Requires.Tls();
        await using TcpMember member = new(1) { SharedSecret = Secret };
        member.Start();
        await using NetworkStream plain = new(await Loopback.ConnectAsync(member.Address), ownsSocket: true);
        await using SslStream stream = new(plain, false, (_, shown, _, _) => shown is not null);
        await stream.AuthenticateAsClientAsync("");

        await SendAsync(stream, new byte[32]);

        byte[] response = new byte[HandshakeRequest.BodyBytesMax];
        int length = await stream.ReadAsync(response);
        Assert.Contains("Run 0.10 on all members", Encoding.UTF8.GetString(response, 0, length), StringComparison.Ordinal);
    }

    private static TcpTransportOptions Options() => new()
    {
        Self = new NodeId(2), ClusterId = "orders", Peers = TcpMember.Map(), Listener = null!, SharedSecret = Secret, Seed = 1,
        HandshakeTimeout = Until.WaitLimit,
    };

    // Returns the dialer's nonce and proof, and the certificate's hash. The proof is empty if the dialer closed the connection instead.
    private static async Task<(byte[] Nonce, byte[] Proof, byte[] Binding)> RespondAsync(
        TcpTransportOptions options, byte[] nonce, ConnectionPurpose purpose = ConnectionPurpose.Messages)
    {
        using Socket listener = Loopback.Bind();
        listener.Listen();
        Task dialing = Task.Run(() =>
            new PeerConnector(options, () => "").Connect(new NodeId(1), Loopback.AddressOf(listener), purpose, default));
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
