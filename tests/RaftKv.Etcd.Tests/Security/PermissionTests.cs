using System.Text.Json.Nodes;

namespace RaftKv.Etcd.Tests;

/// <summary>What a user may do, and from when on. Source: the answers of etcd 3.5.30.</summary>
public sealed class PermissionTests
{
    private const string Denied = "etcdserver: permission denied";

    private static readonly HttpClient Http = new();

    // In base64 "bbbb" to "dddd" ascend. The user may read and write from the first to the second, and only write the third.
    private static readonly (string Path, string Body)[] Setup =
    [
        ("lease/grant", """{"ID":1,"TTL":900}"""),
        ("lease/grant", """{"ID":2,"TTL":900}"""),
        ("kv/put", """{"key":"aaaa","lease":1}"""),
        ("auth/user/add", """{"name":"root","password":"secret"}"""),
        ("auth/role/add", """{"name":"root"}"""),
        ("auth/user/grant", """{"user":"root","role":"root"}"""),
        ("auth/user/add", """{"name":"app","password":"secret"}"""),
        ("auth/role/add", """{"name":"app"}"""),
        ("auth/user/grant", """{"user":"app","role":"app"}"""),
        ("auth/role/grant", """{"name":"app","perm":{"permType":"READWRITE","key":"bbbb","range_end":"cccc"}}"""),
        ("auth/role/grant", """{"name":"app","perm":{"permType":"WRITE","key":"dddd"}}"""),
        ("auth/enable", "{}"),
    ];

    [Fact]
    public async Task An_unopened_store_fails_authentication_instead_of_appearing_to_have_no_users()
    {
        using TemporaryFolder folder = new();
        KeyValueStoreOptions options = new() { DataDirectory = folder.Path, RequestTimeout = TimeSpan.FromMilliseconds(100) };
        await using KeyValueStore store = KeyValueStore.Prepare(options);
        Assert.Equal(RaftKvError.NotOpen, Assert.Throws<RaftKvException>(() => new Users.AuthStore(store).Current).Error);
    }

    [Fact]
    public async Task Using_a_lease_requires_permission_for_all_of_its_keys()
    {
        await using TestServer server = await TestServer.StartAsync("--bcrypt-cost=4");
        string token = await SignInAsync(server);
        (string Path, string Body)[] calls =
        [
            ("kv/put", """{"key":"bbbb","lease":#}"""),
            ("kv/txn", """{"success":[{"request_put":{"key":"bbbb","lease":#}}]}"""),
            ("kv/txn", """{"failure":[{"request_txn":{"success":[{"request_put":{"key":"bbbb","lease":#}}]}}]}"""),
            ("lock/lock", """{"name":"bbbb","lease":#}"""),
            ("election/campaign", """{"name":"bbbc","lease":#}"""),
            ("election/proclaim", """{"leader":{"key":"bbbb","rev":3,"lease":#}}"""),
        ];
        foreach ((string path, string body) in calls)
        {
            Assert.Equal((path, Denied), (path, await ErrorAsync(server, path, body.Replace('#', '1'), token)));
            Assert.Equal((path, null), (path, await ErrorAsync(server, path, body.Replace('#', '2'), token)));
        }
        Assert.Equal(Denied, await ErrorAsync(server, "lease/leases", "{}", token));
    }

    [Fact]
    public async Task Resigning_requires_read_permission_for_the_leader_key()
    {
        await using TestServer server = await TestServer.StartAsync("--bcrypt-cost=4");
        string token = await SignInAsync(server);

        Assert.Equal(Denied, await ErrorAsync(server, "election/resign", """{"leader":{"key":"dddd","rev":2}}""", token));
        Assert.Null(await ErrorAsync(server, "lock/unlock", """{"key":"dddd"}""", token));
    }

    [Long]
    [Fact]
    public async Task A_permission_change_takes_effect_on_every_member_once_it_is_acknowledged()
    {
        TestServer[] members = await TestServer.StartThreeAsync(processes: 0);
        await using TestServer first = members[0], second = members[1], third = members[2];
        string app = await SignInAsync(first);
        string root = (string)(await PostAsync(second, "auth/authenticate", """{"name":"root","password":"secret"}""", token: ""))["token"]!;
        Assert.True((bool)(await PostAsync(third, "auth/status", "{}", root))["enabled"]!);
        for (int round = 0; round < 12; round++)
        {
            (TestServer changer, TestServer requested) = (members[round % 3], members[(round + 1) % 3]);
            string path = round % 2 == 0 ? "kv/put" : "kv/range";
            Assert.Null(await ErrorAsync(changer, "auth/user/revoke", """{"name":"app","role":"app"}""", root));
            Assert.Equal(Denied, await ErrorAsync(requested, path, """{"key":"bbbb"}""", app));
            Assert.Null(await ErrorAsync(changer, "auth/user/grant", """{"user":"app","role":"app"}""", root));
            Assert.Null(await ErrorAsync(requested, path, """{"key":"bbbb"}""", app));
        }

        await Task.WhenAll(second.DisposeAsync().AsTask(), third.DisposeAsync().AsTask());
        Assert.Null(await ErrorAsync(first, "kv/range", """{"key":"bbbb","serializable":true}""", app));
        Assert.Null(await ErrorAsync(first, "maintenance/status", "{}", root));
    }

    private static async Task<string> SignInAsync(TestServer server)
    {
        foreach ((string path, string body) in Setup)
            Assert.Null(await ErrorAsync(server, path, body, token: ""));
        return (string)(await PostAsync(server, "auth/authenticate", """{"name":"app","password":"secret"}""", token: ""))["token"]!;
    }

    private static async Task<string?> ErrorAsync(TestServer server, string path, string body, string token) =>
        (string?)(await PostAsync(server, path, body, token))["message"];

    private static async Task<JsonNode> PostAsync(TestServer server, string path, string body, string token)
    {
        using HttpRequestMessage request = new(HttpMethod.Post, $"{server.Url}/v3/{path}") { Content = new StringContent(body) };
        request.Headers.TryAddWithoutValidation("Authorization", token);
        using HttpResponseMessage response = await Http.SendAsync(request);
        return JsonNode.Parse(await response.Content.ReadAsStringAsync())!;
    }
}
