using System.Security.Cryptography;
using Grpc.Core;
using RaftKv.Client;
using RaftKv.Etcd.Users;
using RaftKv.Etcd.Wire.Stored;
using RaftKv.Raft;
using RaftKv.Tests.Support;

namespace RaftKv.Etcd.Tests.Security;

/// <summary>A secret that is given in the wrong place or form is refused, and never printed.</summary>
public sealed class MisplacedSecretTests
{
    private const string Marker = "MHcCAQEEIB";

    private static readonly string[] Pasted =
        [$"-----BEGIN EC PRIVATE KEY-----\n{Marker}/x+\n-----END EC PRIVATE KEY-----", $"/{Marker}/{new string('A', 300)}=", $"{Marker}.x"];

    [Fact]
    [Long]
    public async Task A_server_does_not_print_a_key_that_is_given_instead_of_a_path()
    {
        using CertificateFolder files = new();
        string[] flags =
        [
            "--cert-file=", "--key-file=", "--trusted-ca-file=", "--client-crl-file=", "--peer-cert-file=", "--peer-key-file=",
            "--peer-trusted-ca-file=", "--peer-crl-file=", "--auth-token=", "--auth-token=jwt,", "--auth-token=jwt,sign-method=HS256,priv-key=",
            "--listen-client-urls=https://user:password@host/?", $"--auth-token=jwt,sign-method=RS256,priv-key={files["server.key"]},pub-key=",
        ];
        foreach ((int at, string flag) in flags.Index())
        {
            using TemporaryFolder folder = new();
            (string clients, string peers) = ($"https://127.0.0.1:{TestServer.FreePort()}", $"https://127.0.0.1:{TestServer.FreePort()}");
            string secret = flag.Contains("urls", StringComparison.Ordinal) ? Marker : Pasted[at % Pasted.Length];
            (int exitCode, string output) = await TestServer.RunAsync(
                new Dictionary<string, string>(),
                [
                    $"--data-dir={folder.Path}", $"--listen-client-urls={clients}", $"--advertise-client-urls={clients}",
                    $"--listen-peer-urls={peers}", $"--initial-advertise-peer-urls={peers}", .. files.ServerFlags, flag + secret,
                ]);
            Assert.True(exitCode != 0 && !output.Contains(Marker, StringComparison.Ordinal), $"{flag}: {output}");
            Assert.Matches("not the path of an existing file|auth-token|must not contain a path", output);
        }
    }

    [Long]
    [Fact]
    public async Task The_tool_does_not_print_a_secret_that_is_given_in_the_wrong_place()
    {
        using CertificateFolder files = new();
        int closed = TestServer.FreePort();
        (string peers, string endpoints) = ($"--peers=127.0.0.1:{closed}", $"--endpoints=127.0.0.1:{closed}");
        string[] tls = [$"--cacert={files["ca.crt"]}", $"--cert={files["client.crt"]}"];
        string[][] lines =
        [
            .. Pasted.SelectMany<string, string[]>(secret =>
                [[peers, $"--secret-file={secret}"], [peers, .. tls, $"--key={secret}"], [endpoints, .. tls, $"--key={secret}"]]),
            [peers, "--secret", "two", Marker],
            [endpoints, "--user", "root", Marker],
            [$"--peers=root:{Marker}@127.0.0.1", "--secret=any"],
            [$"--endpoints=http://root:{Marker}@127.0.0.1:{closed}"],
        ];
        foreach (string[] line in lines)
        {
            (int exitCode, string output) = await Tool.RunAsync(["status", .. line]);
            Assert.True(exitCode != 0 && !output.Contains(Marker, StringComparison.Ordinal), $"{string.Join(' ', line)}: {output}");
        }
    }

    [Theory]
    [InlineData($"etcd://root:a?{Marker}@127.0.0.1:1")]
    [InlineData($"etcd://127.0.0.1:1?User=root&Password=a&{Marker}")]
    [InlineData($"http://root:{Marker},b@127.0.0.1:1")]
    [InlineData($"127.0.0.1:1,password={Marker}")]
    [InlineData($"etcd://127.0.0.1:1?CertificateFile=a.crt&KeyFile={Marker}")]
    public void The_client_does_not_print_a_secret_from_its_endpoints(string endPoints)
    {
        RaftKvException refused = Assert.Throws<RaftKvException>(() => new RaftKvClient(new RaftKvClientOptions { EndPoints = endPoints }));

        Assert.Equal(RaftKvError.InvalidOptions, refused.Error);
        Assert.DoesNotContain(Marker, refused.ToString(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("")]
    [InlineData("H")]
    [InlineData("HS")]
    [InlineData("XX256")]
    public void An_unknown_sign_method_is_refused_with_the_valid_ones(string method)
    {
        JwtOptions options = new() { SignMethod = method, PrivateKeyFile = typeof(JwtSigner).Assembly.Location };

        Assert.Contains("such as RS256", Assert.Throws<CryptographicException>(() => new JwtSigner(options)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_takeover_rejects_a_logged_user_with_a_non_base64_password_hash_like_etcd()
    {
        using TemporaryFolder folder = new();
        InternalRaftRequest request = new() { AuthUserAdd = new() { Name = "a", HashedPassword = "$2a$10$" } };
        KeyValueStoreOptions options = new() { DataDirectory = folder.Path, LogSegmentBytes = 65536 };

        // LogReplay skips an entry that fails with an RpcException.
        RpcException rejected = Assert.Throws<RpcException>(() => StoreRecovery.Found(options, [], load =>
        {
            Takeover.AuthChangeReplayer.TryApply(load, LogPosition.Zero, request);
            return default;
        }));

        Assert.Equal(StatusCode.InvalidArgument, rejected.StatusCode);
    }

    [Fact]
    public async Task A_hashed_password_must_be_base64_and_no_password_matches_a_malformed_hash()
    {
        await using TestServer server = await TestServer.StartAsync("--bcrypt-cost=4");
        using HttpClient http = new();
        async Task<string> PostAsync(string path, string body)
        {
            using StringContent content = new(body);
            using HttpResponseMessage response = await http.PostAsync($"{server.Url}/v3/auth/{path}", content);
            return await response.Content.ReadAsStringAsync();
        }
        string[] hashes = ["x", "$2", "$2a$99$short", "$2a$xx$" + new string('a', 53)];
        foreach (string path in (string[])["user/add", "user/changepw"])
            Assert.Contains("is not base64", await PostAsync(path, """{"name":"a","hashedPassword":"$2a$10$"}"""), StringComparison.Ordinal);
        foreach (string hash in hashes)
            await PostAsync("user/add", $$"""{"name":"{{hash}}","hashedPassword":"{{Seat.Base64(hash)}}"}""");
        await using RaftKvClient root = await Accounts.EnableAsync(server);

        foreach (string hash in hashes)
        {
            string response = await PostAsync("authenticate", $$"""{"name":"{{hash}}","password":"a"}""");
            Assert.Contains("invalid user ID or password", response, StringComparison.Ordinal);
        }
        Assert.DoesNotContain("failed unexpectedly", server.Log, StringComparison.Ordinal);
    }
}
