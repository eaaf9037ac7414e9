using RaftKv.Client;
using RaftKv.Client.Administration;
using RaftKv.Coordination;

namespace RaftKv.Etcd.Tests;

/// <summary>What the clients of a server learn after a restore or a forced new cluster.</summary>
public sealed class RecoveredServerTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    private string Data => $"--data-dir={Path.Combine(_folder.Path, "data")}";

    [Theory, Long]
    [InlineData(0)]
    [InlineData(100_000_000)]
    public async Task A_user_with_one_prefix_learns_of_a_restore_from_a_snapshot(long revisionBump)
    {
        string snapshot = Path.Combine(_folder.Path, "snapshot");
        await using (TestServer original = await TestServer.StartAsync("--bcrypt-cost=4"))
        {
            await using RaftKvClient root = Connect(original);
            await root.PutAsync("shop/a", "1");
            Assert.Null(await root.GetRestoreRevisionAsync());
            await EnableUsersAsync(root.Administration.Users);
            await Tool.SucceedAsync("snapshot", "save", snapshot, $"--endpoints={original.Url}", "--user=root:root-password");
        }
        string[] bump = revisionBump == 0 ? ["--bump-revision=0"] : [$"--bump-revision={revisionBump}", "--mark-compacted"];
        await Tool.SucceedAsync(["snapshot", "restore", snapshot, Data, .. bump]);

        await using TestServer restored = await TestServer.StartAsync(Data);

        await using RaftKvClient clerk = Connect(restored, "clerk");
        Assert.Equal(2 + revisionBump, await clerk.GetRestoreRevisionAsync());
        Assert.Equal(3 + revisionBump, (await clerk.PutAsync("shop/b", "2")).Revision);
    }

    [Fact, Long]
    public async Task The_flag_of_etcd_keeps_the_revision_of_a_single_member_and_warns_while_the_command_raises_it()
    {
        Assert.Equal((2, false), await PutAsync());
        Assert.Equal((3, true), await PutAsync("--force-new-cluster"));
        await Tool.SucceedAsync("force-new-cluster", Data, "--yes");
        Assert.Equal((4 + StoreRecovery.RevisionBump, false), await PutAsync());
    }

    [Theory, Long]
    [InlineData(0)]
    [InlineData(40)]
    public async Task A_running_clients_mirror_and_queue_follow_a_restore_that_keeps_the_revision(int writesBeforeReconnect)
    {
        string snapshot = Path.Combine(_folder.Path, "snapshot");
        await using TestServer original = await TestServer.StartAsync();
        await using RaftKvClient client = Connect(original);
        await client.PutAsync("shop/saved", "");
        await Tool.SucceedAsync("snapshot", "save", snapshot, $"--endpoints={original.Url}");
        await using Mirror mirror = await Mirror.OpenAsync(client, KeyRange.Prefix("shop/"));
        Task<QueueItem?> taking = client.Queues.TakeAsync("jobs").AsTask();
        for (int i = 0; i < 20; i++)
            await mirror.WaitAsync((await client.PutAsync("shop/lost", "")).Revision);
        await original.DisposeAsync();
        await Tool.SucceedAsync("snapshot", "restore", snapshot, Data, "--bump-revision=0");
        // On another port, the new history can pass the old revision before the client sees it.
        await using (TestServer hidden = await TestServer.StartAsync(Data))
        {
            await using RaftKvClient writer = Connect(hidden);
            for (int i = 0; i < writesBeforeReconnect; i++)
                await writer.PutAsync("other", "");
            await writer.Queues.EnqueueAsync("jobs", "new"u8.ToArray());
        }

        await using TestServer restored = await TestServer.StartAsync(Data, $"--listen-client-urls={original.Url}");

        await Until.True(() => mirror.Present.Items.Keys.SequenceEqual(["shop/saved"]), "the mirror has dropped the lost key");
        Assert.Equal("new", (await taking.WaitAsync(Until.WaitLimit, TimeProvider.System))!.ValueText);
    }

    public void Dispose() => _folder.Dispose();

    private static RaftKvClient Connect(TestServer server, string? user = null) => new(new RaftKvClientOptions
    {
        EndPoints = server.Url, User = user, Password = user is null ? null : $"{user}-password", RequestTimeout = TimeSpan.FromMinutes(2),
    });

    private static async Task EnableUsersAsync(UserAdministration users)
    {
        foreach (string name in (string[])["root", "clerk"])
        {
            await users.AddAsync(name, $"{name}-password");
            await users.AddRoleAsync(name);
            await users.GrantRoleAsync(name, name);
        }
        await users.GrantKeysAsync("clerk", KeyRange.Prefix("shop/"), KeyAccess.ReadWrite);
        await users.EnableAsync();
    }

    private async Task<(long Revision, bool HasWarned)> PutAsync(params string[] flags)
    {
        await using TestServer server = await TestServer.StartAsync([Data, .. flags]);
        await using RaftKvClient client = Connect(server);
        return ((await client.PutAsync("key", "")).Revision, server.Log.Contains("now a cluster of its own", StringComparison.Ordinal));
    }
}
