using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;

namespace RaftKv.Etcd.Tests;

/// <summary>TLS with the files that clusters of etcd have.</summary>
[Long]
public sealed class TlsTests
{
    [Fact]
    public async Task Only_clients_with_a_certificate_from_the_trusted_CA_are_served()
    {
        using CertificateFolder files = new();
        await using TestServer server = await TestServer.StartSecureAsync(files);
        string[] secure = [$"--endpoints=https://127.0.0.1:{server.Port}", $"--cacert={files["ca.crt"]}"];
        string[] known = [.. secure, $"--cert={files["client.crt"]}", $"--key={files["client.key"]}"];

        Assert.Equal((0, "OK\n"), await Programs.RunAsync("etcdctl", "", [.. known, "put", "greeting", "hello"]));
        (int exitCode, string _) = await Programs.RunAsync("etcdctl", "", [.. secure, "--command-timeout=2s", "get", "greeting"]);
        Assert.NotEqual(0, exitCode);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task An_invalid_client_certificate_is_rejected_and_the_reason_is_logged(bool listIsPem)
    {
        using CertificateFolder files = new();
        files.Issue("expired", isExpired: true);
        files.Issue("elsewhere", host: "127.0.0.9");
        files.Issue("serving", onlyServes: true);
        files.Revoke(listIsPem);
        await using TestServer server = await TestServer.StartSecureAsync(
            files, $"--client-crl-file={files["revoked.crl"]}", "--client-cert-allowed-hostname=localhost");
        Assert.NotNull(await ConnectAsync(server, files));

        files.Revoke(listIsPem, "client");
        foreach ((string name, string reason) in
            new[] { ("client", " revoked"), ("expired", "not valid now"), ("elsewhere", "not for localhost"), ("serving", "NotValidForUsage") })
        {
            Assert.Null(await ConnectAsync(server, files, name));
            await server.ReportsAsync(reason);
        }
        Assert.NotNull(await ConnectAsync(server, files, "peer"));
        File.Delete(files["revoked.crl"]);
        Assert.Null(await ConnectAsync(server, files, "peer"));
    }

    [Fact]
    public async Task A_certificate_behind_symlinks_is_reloaded_only_when_certificate_and_key_match()
    {
        Requires.SymbolicLinks();
        using CertificateFolder files = new();
        files.Issue("renewed");
        files.Issue("server", isExpired: true);
        File.CreateSymbolicLink(files["tls.crt"], files["server.crt"]);
        File.CreateSymbolicLink(files["tls.key"], files["server.key"]);
        await using TestServer server = await TestServer.StartSecureAsync(files, $"--cert-file={files["tls.crt"]}", $"--key-file={files["tls.key"]}");
        await server.ReportsAsync("tls.crt expired at");

        File.Move(files["renewed.crt"], files["server.crt"], overwrite: true);
        Assert.Equal("CN=server", (await ConnectAsync(server, files))?.Subject);
        await server.ReportsAsync("are not a certificate and its key");
        File.Move(files["renewed.key"], files["server.key"], overwrite: true);
        Assert.Equal("CN=renewed", (await ConnectAsync(server, files))?.Subject);
    }

    [Theory]
    [InlineData("--tls-min-version=TLS1.3", null, true)]
    [InlineData("--tls-max-version=TLS1.2", "TLS_ECDHE_RSA_", false)]
    [InlineData("--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305", "AES_128_GCM", true)]
    public async Task TLS_versions_and_cipher_suites_follow_the_flags(string flag, string? suiteOfOlder, bool speaksNewer)
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Other systems choose for themselves.");
        using CertificateFolder files = new();
        await using TestServer server = await TestServer.StartSecureAsync(files, flag);
        string? suite = (await ConnectAsync(server, files, version: SslProtocols.Tls12))?.Suite;
        Assert.Contains(suiteOfOlder ?? "none", suite ?? "none", StringComparison.Ordinal);
        Assert.Equal(speaksNewer, await ConnectAsync(server, files, version: SslProtocols.Tls13) is not null);
    }

    [Theory, Slow]
    [InlineData("127.0.0.9", "--peer-client-cert-auth", "is for 127.0.0.9, not for 127.0.0.1")]
    [InlineData("127.0.0.9", "--peer-skip-client-san-verification", "ready to serve")]
    [InlineData("localhost", "--peer-cert-allowed-cn=peer,caller", "ready to serve")]
    [InlineData("localhost", "--peer-cert-allowed-cn=peer", "common name 'caller', not peer")]
    [InlineData("127.0.0.1", "--peer-cert-allowed-hostname=localhost", "is not for localhost")]
    public async Task A_connecting_peer_is_verified_by_its_CA_address_and_name(string host, string flag, string output)
    {
        using CertificateFolder files = new();
        files.Issue("caller", host);
        TestServer[] two = TestServer.BeginTwo(
            [.. files.ServerFlags, flag],
            [.. files.ServerFlags, $"--peer-client-cert-file={files["caller.crt"]}", $"--peer-client-key-file={files["caller.key"]}"]);
        await using TestServer check = two[0], caller = two[1];
        await check.ReportsAsync(output);
    }

    [Theory, Slow]
    [InlineData("*.peers.test", "*.Peers.test", "ready to serve")]
    [InlineData("*.peers.test", "a.peers.test", "ready to serve")]
    [InlineData("a.peers.test", "*.peers.test,a.peers.test", "ready to serve")]
    [InlineData("a.peers.test", "*.peers.test", "its certificate is not for *.peers.test")]
    public async Task An_allowed_host_name_with_a_wildcard_matches_only_the_identical_name(string host, string allowed, string output)
    {
        using CertificateFolder files = new();
        files.Issue("caller", host);
        TestServer[] two = TestServer.BeginTwo(
            [.. files.ServerFlags, "--peer-skip-client-san-verification", $"--peer-cert-allowed-hostname={allowed}"],
            [.. files.ServerFlags, $"--peer-client-cert-file={files["caller.crt"]}", $"--peer-client-key-file={files["caller.key"]}"]);
        await using TestServer check = two[0], caller = two[1];
        await check.ReportsAsync(output);
    }

    [Theory]
    [InlineData("mesh", "mesh", "", "cn=peer,mesh", "ready to serve")]
    [InlineData("mesh", "mesh", "", "hostname=localhost", "ready to serve")]
    [InlineData("peer", "mesh", "", "", "--peer-cert-allowed-cn or --peer-cert-allowed-hostname must allow it, but neither is set")]
    [InlineData("peer", "mesh", "", "cn=peer hostname=localhost", "must allow it, but its certificate has the common name 'mesh'")]
    [InlineData("mesh", "peer", "", "cn=peer hostname=localhost", "must allow it, but its certificate has the common name 'mesh'")]
    [InlineData("peer", "mesh", "raftkv://other/1", "cn=peer,mesh", "and raftkv://other/1, not ")]
    public async Task A_peer_with_a_SPIFFE_certificate_must_match_every_list_of_allowed_names(
        string listens, string dials, string uri, string lists, string output)
    {
        using CertificateFolder files = new();
        files.Issue("mesh", uris: $"spiffe://shop.example/store {uri}".Trim().Split(' '));
        TestServer[] two = TestServer.BeginTwo(
            [.. files.ServerFlags, .. lists.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(list => $"--peer-cert-allowed-{list}")],
            [
                .. files.ServerFlags, $"--peer-cert-file={files[$"{listens}.crt"]}", $"--peer-key-file={files[$"{listens}.key"]}",
                $"--peer-client-cert-file={files[$"{dials}.crt"]}", $"--peer-client-key-file={files[$"{dials}.key"]}",
            ]);
        await using TestServer check = two[0], other = two[1];
        await check.ReportsAsync(output);
    }

    [Fact]
    public async Task A_dialed_peer_must_present_a_certificate_for_the_dialed_address()
    {
        using CertificateFolder files = new();
        files.Issue("other", "127.0.0.9");
        TestServer[] two = TestServer.BeginTwo(
            [.. files.ServerFlags, "--peer-skip-client-san-verification"],
            [.. files.ServerFlags, $"--peer-cert-file={files["other.crt"]}", $"--peer-key-file={files["other.key"]}"]);
        await using TestServer dialer = two[0], dialed = two[1];
        await dialer.ReportsAsync("is for 127.0.0.9, not for 127.0.0.1");
    }

    [Fact]
    public async Task Auto_TLS_generates_self_signed_certificates()
    {
        string[] flags = ["--auto-tls", "--peer-auto-tls"];
        TestServer[] two = TestServer.BeginTwo(flags, flags);
        await using TestServer server = two[0], other = two[1];
        await server.ReportsAsync("serving client traffic securely");
        string made = Path.Combine(server.DataDirectory, "fixtures", "client", "cert.pem");
        Assert.Equal((0, "OK\n"), await Programs.RunAsync("etcdctl", "", $"--endpoints={server.Url}", $"--cacert={made}", "put", "a", "b"));
    }

    // What was agreed on with a server that answered a request; null when it refused.
    private static async Task<(string Subject, string Suite)?> ConnectAsync(
        TestServer server, CertificateFolder files, string name = "client", SslProtocols version = SslProtocols.None)
    {
        using X509Certificate2 own = files.Load(name);
        using TcpClient socket = new("127.0.0.1", server.Port);
        await using SslStream stream = new(socket.GetStream(), false, (_, shown, _, _) => shown?.Issuer == own.Issuer);
        try
        {
            await stream.AuthenticateAsClientAsync(new SslClientAuthenticationOptions
            {
                ClientCertificateContext = SslStreamCertificateContext.Create(own, null, offline: true),
                EnabledSslProtocols = version,
            });
            await stream.WriteAsync("GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n"u8.ToArray());
            byte[] status = new byte["HTTP/1.1 403".Length];
            await stream.ReadExactlyAsync(status);
            return status is [.., (byte)'4', (byte)'0', (byte)'3'] ? null : (stream.RemoteCertificate!.Subject, $"{stream.NegotiatedCipherSuite}");
        }
        catch (Exception e) when (e is AuthenticationException or IOException)
        {
            return null;
        }
    }
}
