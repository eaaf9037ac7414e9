using System.Text.Json.Nodes;
using Grpc.Core;
using Grpc.Net.Client;
using RaftKv.Client;
using RaftKv.Etcd.Wire;

namespace RaftKv.Etcd.Tests.Security;

/// <summary>A password that would let in more than its owner intends is refused when it is set. Stored passwords keep working.</summary>
[Long]
public sealed class PasswordTests
{
    private static readonly string Longest = new('x', 72);

    [Theory]
    [InlineData("""{"name":"app"}""", "is empty")]
    [InlineData("""{"name":"app","password":""}""", "is empty")]
    [InlineData("""{"name":"app","passwd":"misspelled"}""", "is empty")]
    [InlineData("""{"name":"app","hashedPassword":"HASH"}""", "hash of the empty password")]
    [InlineData("""{"name":"app","password":"ignored","hashedPassword":"HASH"}""", "hash of the empty password")]
    [InlineData("""{"name":"app","password":"\u0000"}""", "NUL")]
    public async Task A_change_that_would_let_the_empty_password_in_is_refused(string request, string reason)
    {
        await using TestServer server = await TestServer.StartAsync("--bcrypt-cost=4");
        await using RaftKvClient root = await Accounts.EnableAsync(server);

        string response = await PostAsRootAsync(server, "user/changepw", request.Replace("HASH", Hash(""), StringComparison.Ordinal));

        Assert.Null(await LogInAsync(server, "app", ""));
        Assert.NotNull(await LogInAsync(server, "app", Accounts.Password));
        Assert.Contains(reason, response, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("x", 77, "exceeds 72 bytes")]
    [InlineData("x", 73, "exceeds 72 bytes")]
    [InlineData("ö", 37, "exceeds 72 bytes")]
    [InlineData("abc\0abc", 1, "NUL")]
    public async Task A_password_that_bcrypt_confuses_with_a_shorter_one_is_refused_on_every_route(string text, int count, string reason)
    {
        string password = string.Concat(Enumerable.Repeat(text, count));
        await using TestServer server = await TestServer.StartAsync("--bcrypt-cost=4");
        await using RaftKvClient root = await Accounts.EnableAsync(server);

        foreach (Func<Task> call in (Func<Task>[])[
            () => root.Administration.Users.AddAsync("new", password), () => root.Administration.Users.ChangePasswordAsync("app", password)])
        {
            RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(call);
            Assert.Contains(reason, refusal.Message, StringComparison.Ordinal);
            Assert.Equal(WriteOutcome.NotApplied, refusal.Outcome);
        }
        foreach ((string path, string name) in ((string, string)[])[("user/add", "new"), ("user/changepw", "app")])
            Assert.Contains(reason, await PostAsRootAsync(server, path, Credentials(name, password)), StringComparison.Ordinal);

        Assert.Equal(["app", "root"], await root.Administration.Users.ListAsync());
        Assert.NotNull(await LogInAsync(server, "app", Accounts.Password));
        Assert.DoesNotContain(password, server.Log, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_client_cannot_change_a_password_to_the_empty_one()
    {
        await using TestServer server = await TestServer.StartAsync("--bcrypt-cost=4");
        await using RaftKvClient root = await Accounts.EnableAsync(server);

        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => root.Administration.Users.ChangePasswordAsync("app", ""));

        Assert.Equal(WriteOutcome.NotApplied, refusal.Outcome);
        Assert.Null(await LogInAsync(server, "app", ""));
    }

    [Fact]
    public async Task Valid_passwords_are_accepted_and_stored_hashes_admit_their_passwords_except_the_empty_one()
    {
        await using TestServer server = await TestServer.StartAsync("--bcrypt-cost=4");
        using GrpcChannel channel = GrpcChannel.ForAddress(server.Url);
        Auth.AuthClient auth = new(channel);
        string[] plain = ["", Longest, new string('ö', 36)];
        string[] hashed = ["", Longest + "12345", "abc\0def"];
        foreach ((int at, string password) in plain.Index())
            await auth.UserAddAsync(new AuthUserAddRequest { Name = $"plain{at}", Password = password });
        foreach ((int at, string password) in hashed.Index())
            await auth.UserAddAsync(new AuthUserAddRequest { Name = $"hashed{at}", HashedPassword = Hash(password) });
        await auth.UserAddAsync(new AuthUserAddRequest { Name = "changed", Password = "first" });
        // Verifying a hash of this cost would take days.
        string costly = Seat.Base64(BCrypt.Net.BCrypt.HashPassword("second", 4).Replace("$04$", "$30$", StringComparison.Ordinal));
        await auth.UserChangePasswordAsync(new AuthUserChangePasswordRequest { Name = "changed", HashedPassword = costly });
        await auth.UserChangePasswordAsync(new AuthUserChangePasswordRequest { Name = "changed", HashedPassword = Hash("third") });
        await using RaftKvClient root = await Accounts.EnableAsync(server);

        foreach ((int at, string password) in plain.Index())
            Assert.Equal(password == "", await LogInAsync(server, $"plain{at}", password) is null);
        foreach ((int at, string password) in hashed.Index())
            Assert.Equal(password == "", await LogInAsync(server, $"hashed{at}", password) is null);
        Assert.NotNull(await LogInAsync(server, "changed", "third"));
        Assert.Null(await LogInAsync(server, "plain1", Longest[1..]));
    }

    [Fact]
    public async Task A_user_without_a_password_cannot_log_in_even_after_a_change()
    {
        await using TestServer server = await TestServer.StartAsync("--bcrypt-cost=4");
        using GrpcChannel channel = GrpcChannel.ForAddress(server.Url);
        Auth.AuthClient auth = new(channel);
        await auth.UserAddAsync(new AuthUserAddRequest { Name = "service", Password = Longest + "ignored", Options = new() { NoPassword = true } });
        await auth.UserChangePasswordAsync(new AuthUserChangePasswordRequest { Name = "service", Password = "later" });
        await using RaftKvClient root = await Accounts.EnableAsync(server);

        foreach (string password in (string[])["", Longest, "later"])
        {
            RpcException refusal = await Assert.ThrowsAsync<RpcException>(
                async () => await auth.AuthenticateAsync(new AuthenticateRequest { Name = "service", Password = password }));
            Assert.Contains("no password user", refusal.Status.Detail, StringComparison.Ordinal);
        }
    }

    private static string Hash(string password) => Seat.Base64(BCrypt.Net.BCrypt.HashPassword(password, 4));

    private static string Credentials(string name, string password) => new JsonObject { ["name"] = name, ["password"] = password }.ToJsonString();

    // Returns the token, or null.
    private static async Task<string?> LogInAsync(TestServer server, string name, string password) =>
        (string?)JsonNode.Parse(await PostAsync(server, "authenticate", Credentials(name, password), token: null))!["token"];

    private static async Task<string> PostAsRootAsync(TestServer server, string path, string body) =>
        await PostAsync(server, path, body, await LogInAsync(server, "root", Accounts.Password));

    private static async Task<string> PostAsync(TestServer server, string path, string body, string? token)
    {
        using HttpClient http = new();
        if (token is not null)
            http.DefaultRequestHeaders.TryAddWithoutValidation("Authorization", token);
        using StringContent content = new(body);
        using HttpResponseMessage response = await http.PostAsync($"{server.Url}/v3/auth/{path}", content);
        return await response.Content.ReadAsStringAsync();
    }
}
