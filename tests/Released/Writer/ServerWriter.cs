using RaftKv.Client;
using RaftKv.Client.Administration;
using RaftKv.Coordination;
using RaftKv.Leases;

namespace RaftKv.Released;

/// <summary>Writes directories of the server: one that it founded, one that it took over from etcd, and two that come from a snapshot.</summary>
internal static class ServerWriter
{
    public static async Task WriteAsync(string target)
    {
        string snapshot = Path.Combine(target, "snapshot.db");
        await using (ServerProcess server = await ServerProcess.StartAloneAsync(ServerProcess.RaftKv, Path.Combine(target, "server")))
        {
            await FillAsync(server);
            await DescribeAsync(server, Path.Combine(target, "server"));
            await using RaftKvClient root = server.Connect("root");
            await using FileStream file = File.Create(snapshot);
            await root.Administration.BackupAsync(file);
        }

        await using (ServerProcess etcd = await ServerProcess.StartAloneAsync("etcd", Path.Combine(target, "taken-over")))
        {
            await FillAsync(etcd);
            await etcd.TerminateAsync();
        }

        await GoOnAsync(Path.Combine(target, "taken-over"));
        await ServerProcess.RunAsync("snapshot", "restore", snapshot, $"--data-dir={Path.Combine(target, "restored")}", "--bump-revision=0");
        await ServerProcess.RunAsync("snapshot", "restore", snapshot, $"--data-dir={Path.Combine(target, "restored-and-used")}", "--bump-revision=0");
        await GoOnAsync(Path.Combine(target, "restored-and-used"));
    }

    // What is written now stands in none of the files that the server started on.
    private static async Task GoOnAsync(string directory)
    {
        await using ServerProcess server = await ServerProcess.StartAloneAsync(ServerProcess.RaftKv, directory);
        await using RaftKvClient root = server.Connect("root");
        await root.PutAsync("orders/later", "written by the release");
        await root.Administration.Users.AddAsync("later", ServerProcess.Password);
        await DescribeAsync(server, directory);
    }

    private static async Task DescribeAsync(ServerProcess server, string directory)
    {
        await using RaftKvClient root = server.Connect("root");
        await File.WriteAllTextAsync(directory + ".txt", await Contents.DescribeServerAsync(root));
    }

    private static async Task FillAsync(ServerProcess server)
    {
        // Not disposed: its lock stays held.
        RaftKvClient client = server.Connect();
        for (int i = 0; i < 30; i++)
            await client.PutAsync($"orders/{i % 20:d2}", $"order {i}");
        await client.DeleteAsync("orders/07");
        await client.CompactAsync(10);
        LeaseGrant lease = await client.Leases.GrantAsync(TimeSpan.FromDays(1), id: 4711);
        await client.PutAsync("leased", "for a day", new PutOptions { Lease = lease.Id });
        await client.Locks.AcquireAsync("invoices", new LockOptions { TimeToLive = TimeSpan.FromHours(1) });

        UserAdministration users = client.Administration.Users;
        foreach (string name in (string[])["root", "clerk"])
        {
            await users.AddAsync(name, ServerProcess.Password);
            await users.AddRoleAsync(name);
            await users.GrantRoleAsync(name, name);
        }

        await users.GrantKeysAsync("clerk", KeyRange.Prefix("orders/"), KeyAccess.Read);
        await users.EnableAsync();
    }
}
