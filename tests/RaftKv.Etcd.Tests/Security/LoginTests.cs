using System.Buffers.Text;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;

namespace RaftKv.Etcd.Tests.Security;

/// <summary>Which settings and passwords yield a token, and which changes invalidate it.</summary>
public sealed class LoginTests : IDisposable
{
    private const string Password = "secret";
    private const string InvalidToken = "etcdserver: invalid auth token";
    private const string OldRevision = "etcdserver: revision of auth store is old";

    private readonly TemporaryFolder _files = new();

    public LoginTests() => Requires.NoWine("Wine creates no ECDSA keys.");

    public void Dispose() => _files.Dispose();

    [Theory]
    [InlineData("HS256,priv-key={empty}", "priv-key is empty")]
    [InlineData("HS256,priv-key={line}", "priv-key is empty")]
    [InlineData("HS256,priv-key={unexpanded}", "priv-key holds a placeholder")]
    [InlineData("HS256,pub-key={a.pub}", "set priv-key")]
    [InlineData("HS256,priv-key=,pub-key={a.pub}", "set priv-key")]
    [InlineData("HS256,priv-key={a.pub}", "priv-key is a public key")]
    [InlineData("HS256,priv-key={ssh.pub}", "priv-key is a public key")]
    [InlineData("ES256,priv-key={a.pub},pub-key={a.key}", "priv-key cannot sign")]
    [InlineData("ES256,priv-key={a.key},pub-key={b.pub}", "not one pair")]
    [InlineData("ES256,priv-key=,pub-key=", "no key is configured")]
    [InlineData("ES256,priv-key={a.key},priv-key={b.key}", "priv-key twice")]
    [InlineData("ES256,priv-key={a.key},ttl=0", "at least 1s")]
    public async Task JWT_settings_that_admit_everybody_or_nobody_are_refused_before_any_file_is_created(string options, string reason)
    {
        string data = Path.Combine(_files.Path, "data");
        // A server that accepts the settings fails at this address, instead of running.
        using TcpListener occupied = new(IPAddress.Loopback, 0);
        occupied.Start();

        (int exitCode, string output) = await TestServer.RunAsync(
            new Dictionary<string, string>(), JwtFlag(options), $"--data-dir={data}", $"--listen-peer-urls=http://{occupied.LocalEndpoint}",
            $"--listen-client-urls=http://{occupied.LocalEndpoint}", $"--advertise-client-urls=http://{occupied.LocalEndpoint}");

        Assert.Contains(reason, output, StringComparison.Ordinal);
        Assert.Equal((1, false), (exitCode, Directory.Exists(data)));
    }

    [Theory]
    [InlineData("--auth-token-ttl=0")]
    [InlineData("ES256,priv-key={a.key},pub-key=,ttl=")]
    [InlineData("HS256,priv-key={a.key},pub-key={b.pub}", Traits = ["Category", "Long"])]
    public async Task Settings_that_etcd_accepts_yield_a_valid_token(string setting)
    {
        await using TestServer server = await TestServer.StartAsync("--bcrypt-cost=4", setting[0] == '-' ? setting : JwtFlag(setting));
        using GrpcChannel channel = GrpcChannel.ForAddress(server.Url);

        Assert.Equal("", await ReadAsync(channel, await EnableAsync(new(channel))));
    }

    [Fact]
    public async Task A_simple_token_does_not_survive_disabling_authentication()
    {
        await using TestServer server = await TestServer.StartAsync("--bcrypt-cost=4");
        using GrpcChannel channel = GrpcChannel.ForAddress(server.Url);
        Auth.AuthClient auth = new(channel);
        Metadata root = await EnableAsync(auth);

        await auth.AuthEnableAsync(new(), root);
        await auth.AuthDisableAsync(new(), root);
        await auth.AuthEnableAsync(new());

        Assert.Equal(InvalidToken, await ReadAsync(channel, root));
        Assert.Equal("", await ReadAsync(channel, await LogInAsync(auth, "root")));
    }

    [Theory]
    [InlineData("raftkv")]
    [InlineData("etcd", Traits = ["Category", "External"])]
    public async Task One_JWT_serves_a_whole_script_of_administration_but_no_later_read(string program)
    {
        string[] flags = ["--bcrypt-cost=4", JwtFlag("HS256,priv-key={a.key}")];
        await using TestServer server =
            await (program == "etcd" ? TestServer.StartEtcdAsync(Programs.Require("etcd"), flags) : TestServer.StartAsync(flags));
        using GrpcChannel channel = GrpcChannel.ForAddress(server.Url);
        Auth.AuthClient auth = new(channel);
        Metadata root = await EnableAsync(auth);

        await auth.UserAddAsync(new() { Name = "app", Password = Password }, root);
        await auth.RoleAddAsync(new() { Name = "reader" }, root);
        await auth.UserGrantRoleAsync(new() { User = "app", Role = "reader" }, root);

        Assert.Equal(["reader"], (await auth.UserGetAsync(new() { Name = "app" }, root)).Roles);
        Assert.Equal(OldRevision, await ReadAsync(channel, root));
    }

    [Theory]
    [InlineData("deleted", OldRevision)]
    [InlineData("added again", OldRevision)]
    [InlineData("new password", OldRevision)]
    [InlineData("demoted", "etcdserver: permission denied")]
    [InlineData("disabled and enabled", OldRevision)]
    [InlineData("issued elsewhere", OldRevision)]
    public async Task An_administrators_JWT_is_refused_once_its_access_is_withdrawn(string change, string error)
    {
        await using TestServer server = await TestServer.StartAsync("--bcrypt-cost=4", JwtFlag("HS256,priv-key={a.key}"));
        using GrpcChannel channel = GrpcChannel.ForAddress(server.Url);
        Auth.AuthClient auth = new(channel);
        Metadata root = await EnableAsync(auth);
        await AddAdministratorAsync(auth, "admin", Password, root);
        Metadata admin = change == "issued elsewhere"
            ? IssueJwt("admin", (await auth.AuthStatusAsync(new(), root)).AuthRevision)
            : await LogInAsync(auth, "admin");
        await auth.RoleAddAsync(new() { Name = "first" }, admin);

        if (change is "deleted" or "added again")
            await auth.UserDeleteAsync(new() { Name = "admin" }, root);
        if (change == "added again")
            await AddAdministratorAsync(auth, "admin", Password, root);
        if (change == "new password")
            await auth.UserChangePasswordAsync(new() { Name = "admin", Password = "another" }, root);
        if (change == "demoted")
            await auth.UserRevokeRoleAsync(new() { Name = "admin", Role = "root" }, root);
        if (change == "disabled and enabled")
        {
            await auth.AuthDisableAsync(new(), root);
            await auth.AuthEnableAsync(new());
        }

        Assert.Equal(error, await ErrorOfAsync(auth.RoleAddAsync(new() { Name = "second" }, admin)));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(80)]
    public async Task A_user_who_was_added_with_the_empty_password_cannot_log_in(int nulCharacters)
    {
        await using TestServer server = await TestServer.StartAsync("--bcrypt-cost=4");
        using GrpcChannel channel = GrpcChannel.ForAddress(server.Url);
        Auth.AuthClient auth = new(channel);
        await AddAdministratorAsync(auth, "admin", "", []);
        await EnableAsync(auth);
        string password = new string('\0', nulCharacters) + (nulCharacters > 72 ? "ignored" : "");

        Assert.Contains(
            "authentication failed", await ErrorOfAsync(auth.AuthenticateAsync(new() { Name = "admin", Password = password })),
            StringComparison.Ordinal);
    }

    [Fact]
    public async Task Authentication_is_not_enabled_while_the_password_of_root_is_empty()
    {
        await using TestServer server = await TestServer.StartAsync("--bcrypt-cost=4");
        using GrpcChannel channel = GrpcChannel.ForAddress(server.Url);
        Auth.AuthClient auth = new(channel);
        await AddAdministratorAsync(auth, "root", "", []);

        Assert.Contains("user passwd root", await ErrorOfAsync(auth.AuthEnableAsync(new())), StringComparison.Ordinal);

        await auth.UserChangePasswordAsync(new() { Name = "root", Password = Password });
        await auth.AuthEnableAsync(new());
        Assert.Equal("", await ReadAsync(channel, await LogInAsync(auth, "root")));
    }

    private static async Task AddAdministratorAsync(Auth.AuthClient auth, string name, string password, Metadata caller)
    {
        await auth.UserAddAsync(new() { Name = name, Password = password }, caller);
        await auth.UserGrantRoleAsync(new() { User = name, Role = "root" }, caller);
    }

    private static async Task<Metadata> EnableAsync(Auth.AuthClient auth)
    {
        await AddAdministratorAsync(auth, "root", Password, []);
        await auth.AuthEnableAsync(new());
        return await LogInAsync(auth, "root");
    }

    private static async Task<Metadata> LogInAsync(Auth.AuthClient auth, string name) =>
        new() { { "token", (await auth.AuthenticateAsync(new() { Name = name, Password = Password })).Token } };

    private static Task<string> ReadAsync(GrpcChannel channel, Metadata caller) =>
        ErrorOfAsync(new KV.KVClient(channel).RangeAsync(new() { Key = ByteString.CopyFromUtf8("k") }, caller));

    private static async Task<string> ErrorOfAsync<T>(AsyncUnaryCall<T> call) =>
        await Record.ExceptionAsync(() => call.ResponseAsync) is { } error ? Assert.IsType<RpcException>(error).Status.Detail : "";

    private Metadata IssueJwt(string name, ulong revision)
    {
        string[] parts = ["""{"alg":"HS256"}""", $$"""{"username":"{{name}}","revision":{{revision}}}"""];
        string signed = string.Join('.', parts.Select(part => Base64Url.EncodeToString(Encoding.UTF8.GetBytes(part))));
        byte[] signature = HMACSHA256.HashData(File.ReadAllBytes(Path.Combine(_files.Path, "a.key")), Encoding.ASCII.GetBytes(signed));
        return new() { { "token", $"{signed}.{Base64Url.EncodeToString(signature)}" } };
    }

    // Writes the key files, and puts their paths in place of the names in braces.
    private string JwtFlag(string options)
    {
        using ECDsa a = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using ECDsa b = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        (string Name, string Text)[] files =
        [
            ("empty", ""), ("unexpanded", "${JWT_SECRET}\n"), ("line", "\uFEFF\r\n"), ("ssh.pub", "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5 me\n"),
            ("a.key", a.ExportPkcs8PrivateKeyPem()), ("a.pub", a.ExportSubjectPublicKeyInfoPem()),
            ("b.key", b.ExportPkcs8PrivateKeyPem()), ("b.pub", b.ExportSubjectPublicKeyInfoPem()),
        ];
        foreach ((string name, string text) in files)
        {
            File.WriteAllText(Path.Combine(_files.Path, name), text);
            options = options.Replace($"{{{name}}}", Path.Combine(_files.Path, name), StringComparison.Ordinal);
        }
        return $"--auth-token=jwt,sign-method={options}";
    }
}
