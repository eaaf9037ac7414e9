using System.Net;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;
using RaftKv.Etcd.Clients;
using RaftKv.Etcd.Wire;
using RaftKv.Watch;

namespace RaftKv.Client.Tests;

/// <summary>Servers that ask for certificates, users and passwords.</summary>
[Long]
public sealed class SecurityTests
{
    [Fact]
    public void Credentials_are_printed_without_the_password() =>
        Assert.EndsWith("User = root }", new EtcdCredentials { User = "root", Password = "secret" }.ToString(), StringComparison.Ordinal);

    [Fact]
    public async Task A_TLS_client_presents_its_certificate_and_rejects_an_untrusted_server()
    {
        using CertificateFolder files = new();
        await using TestServer server = await TestServer.StartSecureAsync(files);
        RaftKvClientOptions options = new()
        {
            EndPoints = $"127.0.0.1:{server.Port}",
            TrustedCaFile = files["ca.crt"],
            CertificateFile = files["client.crt"],
            KeyFile = files["client.key"],
        };
        await using RaftKvClient client = new(options);
        await client.PutAsync("a", "1");
        Assert.Equal("1", (await client.GetAsync("a"))!.ValueText);

        // Fails at once: waiting would not help.
        await using RaftKvClient outsider = new(new RaftKvClientOptions { EndPoints = server.Url, RequestTimeout = TimeSpan.FromHours(1) });
        RaftKvException refused = await Assert.ThrowsAsync<RaftKvException>(async () => await outsider.PutAsync("a", "2"));
        Assert.Equal(WriteOutcome.NotApplied, refused.Outcome);
        Assert.StartsWith(server.Url, refused.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(null, "it presented no certificate")]
    [InlineData("foreign", "its certificate does not lead to a trusted root")]
    [InlineData("expired", "its certificate, or one in its chain, is not valid now")]
    public async Task A_client_with_a_rejected_certificate_gets_the_reason_and_no_service(string? shown, string reason)
    {
        using CertificateFolder files = new();
        new CertificateChain("foreign").Write(files["foreign"]);
        files.Issue("expired", isExpired: true);
        await using TestServer server = await TestServer.StartSecureAsync(files);
        (string? certificate, string? key) = shown is null ? (null, null) : (files[$"{shown}.crt"], files[$"{shown}.key"]);
        await using RaftKvClient client = new(new RaftKvClientOptions
        {
            EndPoints = server.Url,
            TrustedCaFile = files["ca.crt"],
            CertificateFile = certificate,
            KeyFile = key,
            RequestTimeout = TimeSpan.FromHours(1),
        });
        await RefuseAsync(reason, async () => await client.PutAsync("a", "1"));

        foreach (Version version in (Version[])[HttpVersion.Version11, HttpVersion.Version20])
        {
            using SocketsHttpHandler handler = new();
            handler.SslOptions.RemoteCertificateValidationCallback = (_, served, _, _) => served is not null;
            handler.SslOptions.ClientCertificates = shown is null ? null : [files.Load(shown)];
            using HttpClient http = new(handler) { DefaultRequestVersion = version, DefaultVersionPolicy = HttpVersionPolicy.RequestVersionExact };
            using HttpResponseMessage response = await http.GetAsync($"{server.Url}/version");
            Assert.Equal(HttpStatusCode.Forbidden, response.StatusCode);
            Assert.StartsWith($"tls: the server refuses this client: {reason}", await response.Content.ReadAsStringAsync(), StringComparison.Ordinal);
        }
    }

    [Theory]
    [InlineData("root")]
    [InlineData("intermediate")]
    public async Task TLS_works_with_intermediate_certificates_whether_the_root_or_the_intermediate_is_trusted(string trusted)
    {
        using CertificateFolder files = new();
        CertificateChain root = new("root", isAuthority: true);
        CertificateChain intermediate = new("etcd-ca", root, isAuthority: true);
        (trusted == "root" ? root : intermediate).Write(files["ca"]);
        foreach (string name in (string[])["server", "peer", "client"])
            new CertificateChain(name, intermediate).Write(files[name], withIntermediates: trusted == "root");
        await using TestServer server = await TestServer.StartSecureAsync(files);
        RaftKvClientOptions Options(string host) => new()
        {
            EndPoints = $"{host}:{server.Port}",
            TrustedCaFile = files["ca.crt"],
            CertificateFile = files["client.crt"],
            KeyFile = files["client.key"],
        };

        await using RaftKvClient client = new(Options("127.0.0.1"));
        await client.PutAsync("a", "1");
        EtcdCredentials credentials =
            new() { TrustedRootsFile = files["ca.crt"], CertificateFile = files["client.crt"], KeyFile = files["client.key"] };
        using EtcdConnection tool = new(server.Url, credentials);
        Assert.True(await tool.ReadAsync("a"u8.ToArray()));

        await using RaftKvClient misnamed = new(Options("localhost"));
        RaftKvException refused = await Assert.ThrowsAsync<RaftKvException>(async () => await misnamed.PutAsync("a", "2"));
        Assert.EndsWith("The server is not trusted: its certificate is for other host names.", refused.Message, StringComparison.Ordinal);
        Assert.Equal(WriteOutcome.NotApplied, refused.Outcome);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_client_with_a_password_gets_a_new_token_whenever_it_needs_one(bool isEtcd)
    {
        await using TestServer server = isEtcd ? await RealEtcd.StartAsync() : await TestServer.StartAsync();
        using GrpcChannel channel = GrpcChannel.ForAddress(server.Url);
        Auth.AuthClient users = await EnableUsersAsync(channel);

        await using RaftKvClient root = new(new RaftKvClientOptions { EndPoints = server.Url, User = "root", Password = "secret" });
        await using IAsyncEnumerator<WatchBatch> watch = root.WatchAsync(KeyRange.Prefix("a")).GetAsyncEnumerator();
        ValueTask<bool> next = watch.MoveNextAsync();
        await root.PutAsync("a", "1");
        Assert.True(await next);

        await EndTokensAsync(users);
        await root.PutAsync("a", "2");
        Assert.True(await watch.MoveNextAsync());

        await using RaftKvClient guest = new(new RaftKvClientOptions { EndPoints = $"etcd://guest:secret@127.0.0.1:{server.Port}" });
        await RefuseAsync("permission denied", async () => await guest.PutAsync("a", "3"));
        await RefuseAsync(
            "permission denied",
            async () => await guest.WatchAsync(KeyRange.Prefix("a"), new WatchOptions { FromRevision = 2 }).GetAsyncEnumerator().MoveNextAsync());
        await using RaftKvClient wrong = new(new RaftKvClientOptions { EndPoints = server.Url, User = "root", Password = "wrong" });
        await RefuseAsync("invalid user ID or password", async () => await wrong.PutAsync("a", "4"));
        await using RaftKvClient nobody = new(server.Url);
        await RefuseAsync("user name is empty", async () => await nobody.GetAsync("a"));
    }

    [Fact]
    public async Task A_client_with_a_certificate_and_a_password_watches_as_the_user_from_its_first_call()
    {
        using CertificateFolder files = new();
        await using TestServer server = await TestServer.StartSecureAsync(files);
        RaftKvClientOptions options = new()
        {
            EndPoints = $"127.0.0.1:{server.Port}",
            TrustedCaFile = files["ca.crt"],
            CertificateFile = files["client.crt"],
            KeyFile = files["client.key"],
            User = "root",
            Password = "secret",
        };
        await using RaftKvClient admin = new(options);
        WatchOptions fromPut = new() { FromRevision = (await admin.PutAsync("a", "1")).Revision };
        await admin.Administration.Users.AddAsync("root", "secret");
        await admin.Administration.Users.AddRoleAsync("root");
        await admin.Administration.Users.GrantRoleAsync("root", "root");
        await admin.Administration.Users.EnableAsync();

        await using RaftKvClient client = new(options);
        await using IAsyncEnumerator<WatchBatch> watch = client.WatchAsync(KeyRange.Single("a"), fromPut).GetAsyncEnumerator();

        Assert.True(await watch.MoveNextAsync());
        Assert.Equal("1", Assert.Single(watch.Current.Events).Current!.ValueText);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_idle_watch_continues_when_another_watch_needs_a_new_token(bool isEtcd)
    {
        await using TestServer server = isEtcd ? await RealEtcd.StartAsync() : await TestServer.StartAsync();
        using GrpcChannel channel = GrpcChannel.ForAddress(server.Url);
        Auth.AuthClient users = await EnableUsersAsync(channel);
        await using RaftKvClient root = new(new RaftKvClientOptions { EndPoints = server.Url, User = "root", Password = "secret" });
        List<IAsyncEnumerator<WatchBatch>> watches = [];
        for (int i = 0; i < 3; i++)
        {
            WatchOptions from = new() { FromRevision = (await root.PutAsync($"quiet/{i}", "1")).Revision };
            watches.Add(root.WatchAsync(KeyRange.Single($"quiet/{i}"), from).GetAsyncEnumerator());
            Assert.True(await watches[i].MoveNextAsync());
            await root.PutAsync("busy", "1");
            await root.CompactAsync((await root.PutAsync("busy", "2")).Revision);
            await EndTokensAsync(users);
        }
        for (int i = 0; i < watches.Count; i++)
        {
            await root.PutAsync($"quiet/{i}", "2");
            Assert.True(await watches[i].MoveNextAsync());
            Assert.Equal("2", Assert.Single(watches[i].Current.Events).Current!.ValueText);
            await watches[i].DisposeAsync();
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_user_who_lost_one_prefix_still_writes_expiring_keys_under_another(bool isEtcd)
    {
        await using TestServer server = isEtcd ? await RealEtcd.StartAsync() : await TestServer.StartAsync();
        using GrpcChannel channel = GrpcChannel.ForAddress(server.Url);
        Auth.AuthClient users = await EnableUsersAsync(channel);
        async Task<Metadata> RootAsync() =>
            [new("token", (await users.AuthenticateAsync(new AuthenticateRequest { Name = "root", Password = "secret" })).Token)];
        Permission[] prefixes = [.. "ab".Select(static name => new Permission
        {
            PermType = Permission.Types.Type.Readwrite, Key = ByteString.CopyFromUtf8($"{name}/"), RangeEnd = ByteString.CopyFromUtf8($"{name}0"),
        })];
        foreach (Permission prefix in prefixes)
            await users.RoleGrantPermissionAsync(new AuthRoleGrantPermissionRequest { Name = "guest", Perm = prefix }, await RootAsync());
        await using RaftKvClient guest = new(new RaftKvClientOptions { EndPoints = server.Url, User = "guest", Password = "secret" });
        await using RaftKvClient root = new(new RaftKvClientOptions { EndPoints = server.Url, User = "root", Password = "secret" });
        PutOptions month = new() { TimeToLive = TimeSpan.FromDays(30) };
        await guest.PutAsync("a/1", "", month);
        await guest.PutAsync("b/shared", "0", month);

        await users.RoleRevokePermissionAsync(
            new AuthRoleRevokePermissionRequest { Role = "guest", Key = prefixes[0].Key, RangeEnd = prefixes[0].RangeEnd }, await RootAsync());

        // Denied puts do not use up a lease each.
        for (int i = 0; i < 5; i++)
            await RefuseAsync("permission denied", async () => await guest.PutAsync($"c/{i}", "", month));
        Assert.InRange((await root.Leases.ListAsync()).Count, 1, 2);
        await guest.PutAsync("b/1", "", month);
        await guest.UpdateAsync("b/shared", JsonSerializerOptions.Default.GetTypeInfo<int>(), static value => value + 1);
        Assert.Equal(2, await guest.Counters.AddAsync("b/shared"));
        Assert.All((await guest.RangeAsync(KeyRange.Prefix("b/"))).Items, static pair => Assert.NotEqual(0, pair.Lease));
    }

    private static async Task<Auth.AuthClient> EnableUsersAsync(GrpcChannel channel)
    {
        Auth.AuthClient users = new(channel);
        foreach (string name in (string[])["root", "guest"])
        {
            await users.UserAddAsync(new AuthUserAddRequest { Name = name, Password = "secret" });
            await users.RoleAddAsync(new AuthRoleAddRequest { Name = name });
            await users.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = name, Role = name });
        }
        await users.AuthEnableAsync(new AuthEnableRequest());
        return users;
    }

    private static async Task EndTokensAsync(Auth.AuthClient users)
    {
        string token = (await users.AuthenticateAsync(new AuthenticateRequest { Name = "root", Password = "secret" })).Token;
        Metadata shown = new() { { "token", token } };
        await users.UserChangePasswordAsync(new AuthUserChangePasswordRequest { Name = "root", Password = "secret" }, shown);
        await Assert.ThrowsAsync<RpcException>(async () => await users.UserListAsync(new AuthUserListRequest(), shown));
    }

    private static async Task RefuseAsync(string reason, Func<Task> call)
    {
        RaftKvException refused = await Assert.ThrowsAsync<RaftKvException>(call);
        Assert.Contains(reason, refused.Message, StringComparison.Ordinal);
        Assert.Equal((RaftKvError.AccessDenied, WriteOutcome.NotApplied), (refused.Error, refused.Outcome));
    }
}
