using RaftKv.Client;
using RaftKv.Client.Administration;

namespace RaftKv.Tests.Support;

/// <summary>The user root, and the user app, who may read and write the keys under <c>app/</c>.</summary>
internal static class Accounts
{
    public const string Password = "correct-horse";

    public static RaftKvClient Connect(TestServer server, string user) =>
        new(new RaftKvClientOptions { EndPoints = server.Url, User = user, Password = Password, RequestTimeout = TimeSpan.FromMinutes(1) });

    /// <summary>Creates the users and enables authentication. Returns the client of root.</summary>
    public static async Task<RaftKvClient> EnableAsync(TestServer server)
    {
        RaftKvClient root = Connect(server, "root");
        UserAdministration users = root.Administration.Users;
        foreach (string name in (string[])["root", "app"])
        {
            await users.AddAsync(name, Password);
            await users.AddRoleAsync(name);
            await users.GrantRoleAsync(name, name);
        }
        await users.GrantKeysAsync("app", KeyRange.Prefix("app/"), KeyAccess.ReadWrite);
        await users.EnableAsync();
        return root;
    }
}
