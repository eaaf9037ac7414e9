using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json.Nodes;
using RaftKv.Client;
using RaftKv.Client.Administration;
using RaftKv.Node.Transport;

namespace RaftKv.Etcd.Tests.Security;

/// <summary>Source: docs/operating/security.md, "Withdraw access".</summary>
public sealed class WithdrawalTests
{
    private static readonly string Watch = $$$"""{"create_request":{"key":"{{{Seat.Base64("app/1")}}}"}}""";

    [Fact]
    [Long]
    public async Task Removing_a_certificate_authority_disconnects_its_member_and_logs_the_reload()
    {
        using CertificateFolder kept = new(), removed = new("old-ca");
        string both = File.ReadAllText(kept["ca.crt"]) + "\n" + File.ReadAllText(removed["ca.crt"]);
        File.WriteAllText(kept["roots.crt"], both);
        File.WriteAllText(removed["roots.crt"], both);
        LineLogger reloads = new();
        PemCertificateSource Source(CertificateFolder files) =>
            new(files["peer.crt"], files["peer.key"], files["roots.crt"], null, reloads) { AcceptsUnnamed = true, LookInterval = TimeSpan.Zero };
        await using EmbeddedMembers cluster =
            await new EmbeddedMembers { SharedSecret = null, Certificates = member => Source(member == 3 ? removed : kept) }.StartAsync(3);
        await cluster.Stores[2].PutAsync("a", "before");

        File.Copy(kept["ca.crt"], kept["next.crt"]);
        File.Move(kept["next.crt"], kept["roots.crt"], overwrite: true);

        await Until.True(
            () => cluster.Stores[2].Leader is null && cluster.Stores[0].Status.Health?.Absent.Contains(new(3)) == true, "member 3 is cut off");
        await cluster.Stores[0].PutAsync("a", "after");
        Assert.Equal("before", (await cluster.Stores[2].GetAsync("a"u8.ToArray(), new ReadOptions { Serializable = true }))!.ValueText);
        Assert.Contains(cluster.Log.Lines, line => line.Contains("its certificate authority is no longer trusted", StringComparison.Ordinal));
        Assert.Contains(reloads.Lines, line => line.StartsWith($"Reloaded the certificate {kept["peer.crt"]}", StringComparison.Ordinal));
    }

    [Fact]
    [Long]
    public async Task A_connected_client_is_disconnected_when_its_certificate_is_revoked_or_its_authority_is_removed()
    {
        using CertificateFolder files = new(), other = new();
        files.Revoke(asPem: true);
        await using TestServer server = await TestServer.StartSecureAsync(files, $"--client-crl-file={files["revoked.crl"]}");
        using StreamReader client = await ConnectAsync(server, files, "client");
        using StreamReader peer = await ConnectAsync(server, files, "peer");

        files.Revoke(asPem: true, "client");
        await RequireEndAsync(client);
        await server.ReportsAsync(" revoked\"");
        await RequireServedAsync(peer);

        File.Copy(other["ca.crt"], files["ca.crt"], overwrite: true);
        await RequireEndAsync(peer);
        await server.ReportsAsync("its certificate authority is no longer trusted");
        await server.ReportsAsync("Reloaded the certificate");
    }

    // A renewed authority often keeps its name.
    [Theory, Long]
    [InlineData("other-ca")]
    [InlineData("etcd-ca")]
    public async Task The_first_revocation_list_applies_to_all_authorities_and_a_further_one_only_to_its_own(string secondName)
    {
        using CertificateFolder first = new(), second = new(secondName);
        foreach (CertificateFolder files in (CertificateFolder[])[first, second])
        {
            files.Issue("seven", serial: [7], namesIssuerKey: true);
            files.Issue("eight", serial: [0x88], namesIssuerKey: true);
        }
        string lists = JoinAuthorities(first, [], second, []);
        await using TestServer server = await TestServer.StartSecureAsync(first, $"--client-crl-file={lists}");
        using StreamReader firstSeven = await ConnectAsync(server, first, "seven"), secondSeven = await ConnectAsync(server, second, "seven");
        using StreamReader firstEight = await ConnectAsync(server, first, "eight"), secondEight = await ConnectAsync(server, second, "eight");

        JoinAuthorities(first, [], second, ["seven"]);
        await Assert.ThrowsAnyAsync<Exception>(() => ConnectAsync(server, second, "seven"));
        await RequireEndAsync(secondSeven);
        await server.ReportsAsync("certificate serial 07 revoked");
        await RequireServedAsync(firstSeven);
        (await ConnectAsync(server, first, "seven")).Dispose();

        JoinAuthorities(first, ["eight"], second, []);
        await Task.WhenAll(RequireEndAsync(firstEight), RequireEndAsync(secondEight));
        await RequireServedAsync(firstSeven);
    }

    [Fact, Long]
    public async Task A_member_is_disconnected_and_refused_once_a_further_revocation_list_has_its_certificate()
    {
        using CertificateFolder first = new(), second = new("other-ca");
        first.Issue("peer", serial: [7]);
        second.Issue("peer", serial: [7]);
        string lists = JoinAuthorities(first, [], second, []);
        TestServer[] two = TestServer.BeginTwo([.. first.ServerFlags, $"--peer-crl-file={lists}"], second.ServerFlags);
        await using TestServer checking = two[0], revoked = two[1];
        await checking.ReportsAsync("ready to serve");

        JoinAuthorities(first, [], second, ["peer"]);

        await checking.ReportsAsync("certificate serial 07 revoked");
        await checking.ReportsAsync("has no leader");
    }

    [Theory]
    [InlineData("-----BEGIN X509 CRL-----\nAAAA\n-----END X509 CRL-----\n")]
    [InlineData("-----BEGIN X509 CRL-----\nMIIB")]
    public void A_damaged_further_revocation_list_is_reported(string damaged)
    {
        using CertificateFolder files = new();
        files.Revoke(asPem: true);
        File.AppendAllText(files["revoked.crl"], $"\n{damaged}");

        IOException error = Assert.Throws<IOException>(() => new Cli.Settings.EtcdCertificateValidator(files["revoked.crl"]));

        Assert.Contains("revoked.crl cannot be read as a certificate revocation list", error.Message, StringComparison.Ordinal);
        Assert.Contains("List 2 is", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_previous_secret_is_refused_once_it_is_no_longer_configured()
    {
        await using EmbeddedMembers cluster =
            await new EmbeddedMembers { SharedSecret = "the new secret of the cluster", PreviousSharedSecret = EmbeddedMembers.Secret }.StartAsync(1);
        await cluster.SucceedAsync("put", "a", "1");

        await cluster.Stores[0].DisposeAsync();
        cluster.PreviousSharedSecret = null;
        await cluster.OpenAsync(1, IPEndPoint.Parse(cluster.AddressOf(1)));

        await cluster.FailAsync("another shared secret", "put", "a", "2");
    }

    [Theory]
    [InlineData("permission", "permission denied")]
    [InlineData("role", "permission denied", Traits = ["Category", "Long"])]
    [InlineData("user", "invalid auth token", Traits = ["Category", "Long"])]
    [InlineData("password", "invalid auth token", Traits = ["Category", "Long"])]
    public async Task Open_streams_deliver_no_writes_made_after_their_access_was_revoked(string withdrawn, string reason)
    {
        await using TestServer server = await TestServer.StartAsync("--bcrypt-cost=4");
        await using RaftKvClient root = await Accounts.EnableAsync(server);
        UserAdministration users = root.Administration.Users;
        long lease = (await root.Leases.GrantAsync(TimeSpan.FromHours(1))).Id;
        PutOptions leased = new() { Lease = lease };
        await root.PutAsync(Encoding.UTF8.GetBytes($"app/election/{lease:x}"), Encoding.UTF8.GetBytes("first"), leased);
        using HttpClient app = await SignInAsync(server);
        using StreamReader watch = await OpenAsync(app, server, "watch", Watch);
        using StreamReader observer = await OpenAsync(app, server, "election/observe", $$"""{"name":"{{Seat.Base64("app/election")}}"}""");

        await (withdrawn switch
        {
            "permission" => users.RevokeKeysAsync("app", KeyRange.Prefix("app/")),
            "role" => users.RemoveRoleAsync("app"),
            "user" => users.RemoveAsync("app"),
            _ => users.ChangePasswordAsync("app", "another"),
        });
        await root.PutAsync("app/1", "after");
        await root.PutAsync(Encoding.UTF8.GetBytes($"app/election/{lease:x}"), Encoding.UTF8.GetBytes("after"), leased);

        await RequireCanceledAsync(watch, reason);
        Assert.Contains(reason, await observer.ReadLineAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_anonymous_watch_ends_when_authentication_is_enabled()
    {
        await using TestServer server = await TestServer.StartAsync("--bcrypt-cost=4");
        using HttpClient anonymous = new();
        using StreamReader watch = await OpenAsync(anonymous, server, "watch", Watch);

        await using RaftKvClient root = await Accounts.EnableAsync(server);
        await root.PutAsync("app/1", "after");

        await RequireCanceledAsync(watch, "user name is empty");
    }

    [Fact]
    public async Task A_watch_continues_when_a_change_to_other_roles_invalidates_its_token()
    {
        using TemporaryFolder folder = new();
        string key = Path.Combine(folder.Path, "jwt.key");
        File.WriteAllText(key, "the key for tokens");
        await using TestServer server = await TestServer.StartAsync("--bcrypt-cost=4", $"--auth-token=jwt,sign-method=HS256,priv-key={key}");
        await using RaftKvClient root = await Accounts.EnableAsync(server);
        using HttpClient app = await SignInAsync(server);
        using StreamReader watch = await OpenAsync(app, server, "watch", Watch);

        await root.Administration.Users.AddRoleAsync("other");
        await root.PutAsync("app/1", "after");

        Assert.Contains(Seat.Base64("after"), await watch.ReadLineAsync(), StringComparison.Ordinal);
    }

    private static async Task RequireCanceledAsync(StreamReader watch, string reason)
    {
        JsonNode progress = JsonNode.Parse((await watch.ReadLineAsync())!)!["result"]!;
        Assert.Null(progress["events"]);
        JsonNode end = JsonNode.Parse((await watch.ReadLineAsync())!)!["result"]!;
        Assert.Equal((true, null), ((bool?)end["canceled"], end["events"]));
        Assert.EndsWith(reason, (string?)end["cancel_reason"], StringComparison.Ordinal);
    }

    private static async Task<HttpClient> SignInAsync(TestServer server)
    {
        HttpClient http = new();
        using StringContent body = new($$"""{"name":"app","password":"{{Accounts.Password}}"}""");
        using HttpResponseMessage response = await http.PostAsync($"{server.Url}/v3/auth/authenticate", body);
        http.DefaultRequestHeaders.TryAddWithoutValidation(
            "Authorization", (string?)JsonNode.Parse(await response.Content.ReadAsStringAsync())!["token"]);
        return http;
    }

    // Returns the stream after its first response.
    private static async Task<StreamReader> OpenAsync(HttpClient http, TestServer server, string path, string body)
    {
        using HttpRequestMessage request = new(HttpMethod.Post, $"{server.Url}/v3/{path}") { Content = new StringContent(body) };
        HttpResponseMessage response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        StreamReader lines = new(await response.Content.ReadAsStreamAsync());
        Assert.DoesNotMatch("error|canceled", await lines.ReadLineAsync());
        return lines;
    }

    // Makes both folders trust both authorities. Returns a file with the revocation lists of both.
    private static string JoinAuthorities(CertificateFolder first, string[] firstRevoked, CertificateFolder second, string[] secondRevoked)
    {
        if (!File.Exists(first["both.crl"]))
        {
            File.AppendAllText(first["ca.crt"], $"\n{File.ReadAllText(second["ca.crt"])}");
            File.Copy(first["ca.crt"], second["ca.crt"], overwrite: true);
        }
        first.Revoke(asPem: true, firstRevoked);
        second.Revoke(asPem: true, secondRevoked);
        File.WriteAllText(first["next.crl"], $"{File.ReadAllText(first["revoked.crl"])}\n{File.ReadAllText(second["revoked.crl"])}");
        File.Move(first["next.crl"], first["both.crl"], overwrite: true);
        return first["both.crl"];
    }

    private static async Task<StreamReader> ConnectAsync(TestServer server, CertificateFolder files, string name)
    {
        Socket socket = new(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(IPAddress.Loopback, server.Port);
        SslStream tls = new(new NetworkStream(socket, ownsSocket: true));
        X509ChainPolicy trust = new() { TrustMode = X509ChainTrustMode.CustomRootTrust, RevocationMode = X509RevocationMode.NoCheck };
        trust.CustomTrustStore.ImportFromPemFile(files["ca.crt"]);
        await tls.AuthenticateAsClientAsync(
            new SslClientAuthenticationOptions { TargetHost = "localhost", CertificateChainPolicy = trust, ClientCertificates = [files.Load(name)] });
        StreamReader connection = new(tls);
        await RequireServedAsync(connection);
        return connection;
    }

    private static async Task RequireServedAsync(StreamReader connection)
    {
        await connection.BaseStream.WriteAsync("OPTIONS /v3/kv/range HTTP/1.1\r\nHost: localhost\r\n\r\n"u8.ToArray());
        Assert.Equal("HTTP/1.1 200 OK", await connection.ReadLineAsync());
        while (await connection.ReadLineAsync() is { Length: > 0 })
        {
            // Skip the headers. The response has no body.
        }
    }

    private static async Task RequireEndAsync(StreamReader connection)
    {
        Exception? reset = await Record.ExceptionAsync(() => connection.ReadToEndAsync().WaitAsync(Until.WaitLimit));
        Assert.True(reset is null or IOException, $"The connection stayed open: {reset}");
    }
}
