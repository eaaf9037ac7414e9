using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftKv.Node.Tests.Support;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Messages;
using RaftKv.Testing.Network;

namespace RaftKv.Node.Tests.Transport;

/// <summary>Source: <see cref="TlsHandshake"/>: certificates decide which peers are accepted, and a rejection does not affect other peers.</summary>
public sealed class TlsTests : IAsyncDisposable
{
    private const int RefusedEvent = 23;
    private const int LostEvent = 21;

    private readonly TestAuthority _authority = new();
    private readonly TestAuthority _outsider = new();
    private readonly ReservedPort _nobody = new();
    private readonly List<IAsyncDisposable> _open = [];

    [Fact]
    public async Task Messages_and_snapshots_are_transferred_over_tls()
    {
        PatternSnapshotSource source = new(1, new LogPosition(new Term(1), new LogIndex(9)), 3_000_000);
        TcpMember one = Member(new TcpMember(1) { Certificates = new SettableCertificates(_authority.Issue(1)) });
        TcpMember two = Member(new TcpMember(2) { Certificates = new SettableCertificates(_authority.Issue(2)), Snapshots = source });
        TcpTransport to = two.Start((1, one.Address));
        TcpTransport from = one.Start((2, two.Address));
        PatternSnapshotSink sink = new();
        from.FetchSnapshot(default, new SnapshotOrder(two.Id, new LogPosition(new Term(1), new LogIndex(1)), false), sink);
        await Until.True(() => Arrives(from, 1, two) && Arrives(to, 2, one), "messages arrive both ways");
        Assert.Null(await sink.Ended.WaitAsync(Until.WaitLimit));
        Assert.Empty(two.Log.LinesOf(RefusedEvent));
    }

    [Fact]
    public async Task Certificates_without_a_member_name_are_accepted_only_where_configured()
    {
        TcpMember one = Member(new TcpMember(1) { Certificates = new SettableCertificates(_authority.IssueUnnamed()) });
        TcpMember two = Member(new TcpMember(2) { Certificates = new SettableCertificates(_authority.IssueUnnamed()) });
        TcpTransport to = two.Start((1, one.Address));
        one.Start((2, two.Address));
        await Until.True(() => Arrives(to, 2, one), "messages arrive");

        (TcpMember strict, _) = await PairAsync();
        (PeerConnection? connection, string reported) = await ConnectAsync(_authority.IssueUnnamed(), strict);
        Assert.Null(connection);
        Assert.NotEmpty(reported);
    }

    [Theory]
    [InlineData("untrusted", "its certificate does not lead to a trusted root")]
    [InlineData("expired", "its certificate, or one in its chain, is not valid now")]
    [InlineData("early", "its certificate, or one in its chain, is not valid now")]
    [InlineData("cluster", "its certificate names raftkv://other/1, not raftkv://orders/1")]
    [InlineData("member", "its certificate names raftkv://orders/3, not raftkv://orders/1")]
    public async Task A_wrong_certificate_is_rejected_with_one_log_line_while_other_peers_continue(string what, string reason)
    {
        TransportCertificates wrong = what switch
        {
            "untrusted" => With(_outsider.Issue(1)),
            "expired" => _authority.Issue(1, validFromDays: -20, validToDays: -10),
            "early" => _authority.Issue(1, validFromDays: 10, validToDays: 20),
            "cluster" => _authority.Issue(1, "other"),
            _ => _authority.Issue(3),
        };
        (TcpMember two, TcpTransport three) = await PairAsync();
        (PeerConnection? connection, string reported) = await ConnectAsync(wrong, two);
        Assert.Null(connection);
        Assert.StartsWith($"it refused us: {reason}", reported, StringComparison.Ordinal);
        await Until.True(() => two.Log.LinesOf(RefusedEvent).Length > 0, "the refusal is logged");
        Assert.Contains($": {reason}", Assert.Single(two.Log.LinesOf(RefusedEvent)), StringComparison.Ordinal);
        int before = two.Received.Messages.Count;
        await Until.True(() => Arrives(three, 3, two) && two.Received.Messages.Count > before, "the others still talk");
    }

    [Theory]
    [InlineData("1.3.6.1.5.5.7.3.1", "clientAuth")]
    [InlineData("1.3.6.1.5.5.7.3.2", "serverAuth")]
    public async Task The_refusal_of_a_certificate_names_its_missing_usage(string usage, string missing)
    {
        TcpMember two = Member(new TcpMember(2) { Certificates = new SettableCertificates(_authority.IssueForUsage(2, usage)) });
        two.Start((1, _nobody.Address));

        (PeerConnection? connection, string reported) = await ConnectAsync(_authority.IssueForUsage(1, usage), two);

        Assert.Null(connection);
        Assert.EndsWith($"extended key usage {missing}", reported, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true, "db1.example", "db1.example")]
    [InlineData(false, "db1.example", "db1.example")]
    [InlineData(true, "db1.example.", "db1.example")]
    [InlineData(true, "shop_db_1", "shop_db_1")]
    [InlineData(true, "db--1.example", "db--1.example")]
    public async Task The_dialed_host_is_sent_as_the_server_name_and_need_not_match_the_certificate(bool hasCertificate, string host, string sent)
    {
        using TcpListener listener = new(IPAddress.Loopback, 0);
        listener.Start();
        using Socket socket = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(listener.LocalEndpoint);
        using PeerConnection connection = PeerConnection.FromSocket(socket, 0);
        await using SslStream server = new(new NetworkStream(await listener.AcceptSocketAsync(), ownsSocket: true));
        TlsHandshake handshake = new(Options(hasCertificate ? new SettableCertificates(_authority.Issue(1)) : null));
        string? received = null;
        Task accepted = server.AuthenticateAsServerAsync(new SslServerAuthenticationOptions
        {
            ServerCertificateSelectionCallback = (_, name) =>
            {
                received = name;
                return TlsKeyImporter.EnsureUsable(_authority.Issue(2).Certificate);
            },
        });

        Assert.Null(await Task.Run(() => handshake.SecureOutbound(connection, new NodeId(2), new DnsEndPoint(host, 1))).WaitAsync(Until.WaitLimit));

        await accepted.WaitAsync(Until.WaitLimit);
        Assert.Equal(sent, received);
    }

    [Fact]
    public async Task A_client_without_tls_is_refused_with_the_reason()
    {
        (TcpMember two, _) = await PairAsync();
        PeerConnector plain = new(Options(null), () => "");
        (PeerConnection? connection, string reported) = await Task.Run(() => plain.Connect(two.Id, two.Address, ConnectionPurpose.Messages, default));
        Assert.Null(connection);
        Assert.Equal("it refused us: it does not speak TLS", reported);
        await Until.True(() => two.Log.LinesOf(RefusedEvent).Length > 0, "the refusal is logged");
        Assert.Contains(": it does not speak TLS. ", Assert.Single(two.Log.LinesOf(RefusedEvent)), StringComparison.Ordinal);
    }

    // Some platforms have only TLS 1.2. With it, the handshake completes only after the peer has accepted the certificate.
    [Fact]
    public async Task A_member_without_tls_1_3_connects_with_tls_1_2()
    {
        (TcpMember two, _) = await PairAsync();
        using Socket socket = await Loopback.ConnectAsync(two.Address);
        await using NetworkStream plain = new(socket);
        await using System.Net.Security.SslStream tls = new(plain, false, (_, shown, _, _) => shown is not null);
        await tls.AuthenticateAsClientAsync(new System.Net.Security.SslClientAuthenticationOptions
        {
            ClientCertificates = [_authority.Issue(3).Certificate],
            EnabledSslProtocols = System.Security.Authentication.SslProtocols.Tls12,
        }).WaitAsync(Until.WaitLimit);
        Assert.True(tls.IsMutuallyAuthenticated);
    }

    [Fact]
    public async Task A_client_without_a_certificate_is_refused()
    {
        (TcpMember two, _) = await PairAsync();
        using Socket socket = await Loopback.ConnectAsync(two.Address);
        await using NetworkStream plain = new(socket);
        await using System.Net.Security.SslStream tls = new(plain, false, (_, shown, _, _) => shown is not null);
        try
        {
            await tls.AuthenticateAsClientAsync("member");
            await tls.ReadExactlyAsync(new byte[1]).AsTask().WaitAsync(Until.WaitLimit);
        }
        catch (Exception e) when (e is IOException or System.Security.Authentication.AuthenticationException)
        {
            // Refused, as it should be; the log says why.
        }
        await Until.True(() => two.Log.LinesOf(RefusedEvent).Length > 0, "the refusal is logged");
        Assert.Contains(": it presented no certificate. ", Assert.Single(two.Log.LinesOf(RefusedEvent)), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_dialer_rejects_a_peer_with_the_certificate_of_another_member()
    {
        TcpMember impostor = Member(new TcpMember(2) { Certificates = new SettableCertificates(_authority.Issue(3)) });
        impostor.Start((1, impostor.Address));
        (PeerConnection? connection, string reported) = await ConnectAsync(_authority.Issue(1), impostor);
        Assert.Null(connection);
        Assert.Equal("its certificate names raftkv://orders/3, not raftkv://orders/2", reported);
        await Until.True(
            () => impostor.Log.LinesOf(RefusedEvent).Any(line => line.EndsWith($"it refused us: {reported}", StringComparison.Ordinal)),
            "it is told");
    }

    [Theory]
    [InlineData("its own", "")]
    [InlineData("its own, with the chain", "")]
    [InlineData("one below it", "")]
    [InlineData("its root's", "its certificate does not lead to a trusted root")]
    [InlineData("its sibling's", "its certificate does not lead to a trusted root")]
    [InlineData("its namesake's", "its certificate does not lead to a trusted root")]
    [InlineData("its namesake's, with the chain", "its certificate does not lead to a trusted root")]
    [InlineData("a leaf's", "its certificate is invalid: InvalidBasicConstraints")]
    [InlineData("expired", "its certificate, or one in its chain, is not valid now")]
    [InlineData("for servers", "its certificate is invalid: NotValidForUsage")]
    public async Task An_intermediate_authority_is_trusted_only_for_certificates_that_chain_to_it(string shown, string reason)
    {
        CertificateChain root = new("root", isAuthority: true);
        CertificateChain trusted = new("etcd-ca", root, isAuthority: true);
        CertificateChain leaf = shown switch
        {
            "one below it" => new("one", new("below", trusted, isAuthority: true)),
            "its root's" => new("one", root),
            "its sibling's" => new("one", new("other-ca", root, isAuthority: true)),
            "its namesake's" or "its namesake's, with the chain" => new("one", new("etcd-ca", root, isAuthority: true)),
            "a leaf's" => new("one", new("leaf", trusted)),
            _ => new("one", trusted, isExpired: shown == "expired", onlyServes: shown == "for servers"),
        };
        TransportCertificates Of(CertificateChain own, bool withChain) => new()
        {
            Certificate = own.WithKey,
            Intermediates = withChain ? own.Intermediates : [],
            TrustedRoots = [trusted.Certificate],
            AcceptsUnnamed = true,
        };
        TcpMember two = Member(new TcpMember(2) { Certificates = new SettableCertificates(Of(new CertificateChain("two", trusted), false)) });
        two.Start((1, _nobody.Address));

        (PeerConnection? connection, string reported) = await ConnectAsync(Of(leaf, shown is not ("its own" or "its namesake's")), two);
        connection?.Dispose();
        Assert.Equal(reason.Length == 0, connection is not null);
        Assert.Contains(reason, reported, StringComparison.Ordinal);
    }

    [Fact]
    public void The_error_names_an_unsupported_key_type()
    {
        using TemporaryFolder directory = new();
        PublicKey edwards = new(new Oid("1.3.101.112"), null, new AsnEncodedData(new byte[32]));
        string path = new CertificateChain("one", key: edwards).Write(Path.Combine(directory.Path, "peer"));
        RaftKvException refused = Assert.Throws<RaftKvException>(() => new PemCertificateSource($"{path}.crt", $"{path}.key", $"{path}.crt"));
        Assert.EndsWith(
            $"{path}.crt has an Ed25519 key, which .NET does not support for TLS; reissue the certificate with an ECDSA or RSA key", refused.Message,
            StringComparison.Ordinal);
    }

    [Fact]
    public async Task New_certificates_come_into_use_without_a_restart()
    {
        SettableCertificates ofOne = new(_authority.Issue(1, validFromDays: -20, validToDays: -10));
        TcpMember one = Member(new TcpMember(1) { Certificates = ofOne });
        TcpMember two = Member(new TcpMember(2) { Certificates = new SettableCertificates(_authority.Issue(2)) });
        two.Start((1, one.Address));
        TcpTransport from = one.Start((2, two.Address));
        await Until.True(() => one.Log.LinesOf(LostEvent).Length > 0, "the expired certificate is refused");
        ofOne.Set(_authority.Issue(1));
        await Until.True(() => Arrives(from, 1, two), "the new one is let in");
    }

    [Fact]
    public void Changed_certificate_files_are_reloaded_and_partly_written_ones_are_ignored()
    {
        using TemporaryFolder directory = new();
        string Path(string name) => System.IO.Path.Combine(directory.Path, name);
        LineLogger log = new();
        TransportCertificates first = _authority.Issue(1);
        Write(first);
        PemCertificateSource source = new(Path("cert"), Path("key"), Path("roots"), null, log) { LookInterval = TimeSpan.Zero };
        Assert.Equal(first.Certificate.Thumbprint, source.Current().Certificate.Thumbprint);
        Assert.True(source.Current().Certificate.HasPrivateKey);
        File.WriteAllText(Path("cert"), "-----BEGIN CERT");
        Assert.Equal(first.Certificate.Thumbprint, source.Current().Certificate.Thumbprint);
        Assert.Single(log.LinesOf(25));
        TransportCertificates second = _authority.Issue(1);
        Write(second);
        Assert.Equal(second.Certificate.Thumbprint, source.Current().Certificate.Thumbprint);
        Assert.Equal(_authority.Root.Thumbprint, Assert.Single(source.Current().TrustedRoots).Thumbprint);
        File.Delete(Path("key"));
        RaftKvException missing = Assert.Throws<RaftKvException>(() => new PemCertificateSource(Path("cert"), Path("key"), Path("roots")));
        Assert.Contains(Path("key"), missing.Message, StringComparison.Ordinal);

        void Write(TransportCertificates certificates)
        {
            File.WriteAllText(Path("cert"), certificates.Certificate.ExportCertificatePem());
            File.WriteAllText(Path("key"), certificates.Certificate.GetECDsaPrivateKey()!.ExportPkcs8PrivateKeyPem());
            File.WriteAllText(Path("roots"), _authority.Root.ExportCertificatePem());
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (IAsyncDisposable member in _open)
            await member.DisposeAsync();
        _nobody.Dispose();
        _authority.Dispose();
        _outsider.Dispose();
    }

    private static bool Arrives(TcpTransport from, long id, TcpMember to)
    {
        from.Send(new TimeoutNow { Header = new(default, new NodeId(id), to.Id, new Term(1)) });
        from.Flush();
        return !to.Received.Messages.IsEmpty;
    }

    // Trusts the right root, but presents a certificate from another.
    private TransportCertificates With(TransportCertificates shown) =>
        new() { Certificate = shown.Certificate, TrustedRoots = [_authority.Root] };

    // Member 2, which knows members 1 and 3, and member 3's transport, which talks to it.
    private async Task<(TcpMember Two, TcpTransport Three)> PairAsync()
    {
        TcpMember two = Member(new TcpMember(2) { Certificates = new SettableCertificates(_authority.Issue(2)) });
        TcpMember three = Member(new TcpMember(3) { Certificates = new SettableCertificates(_authority.Issue(3)) });
        two.Start((3, three.Address), (1, _nobody.Address));
        TcpTransport transport = three.Start((2, two.Address));
        await Until.True(() => Arrives(transport, 3, two), "the members talk");
        return (two, transport);
    }

    private static TcpTransportOptions Options(ICertificateSource? certificates) => new()
    {
        Self = new NodeId(1),
        ClusterId = "orders",
        Peers = TcpMember.Map(),
        Listener = null!,
        Certificates = certificates,
        Seed = 1,
        HandshakeTimeout = Until.WaitLimit,
    };

    private static Task<(PeerConnection? Connection, string Reason)> ConnectAsync(TransportCertificates shown, TcpMember to) =>
        Task.Run(() => new PeerConnector(Options(new SettableCertificates(shown)), () => "")
            .Connect(to.Id, to.Address, ConnectionPurpose.Messages, default));

    private TcpMember Member(TcpMember member)
    {
        _open.Add(member);
        return member;
    }
}
