namespace RaftKv.Tests.Network;

/// <summary>Pods of this build and of the last release in one cluster. RAFTKV_LAST_PEERS_APP names RaftKv.PeersApp as built against that.</summary>
[Long]
public sealed class MixedReleaseTests
{
    [Fact, Slow]
    public async Task A_deployment_without_volumes_is_upgraded_and_rolled_back_pod_by_pod()
    {
        string? released = Environment.GetEnvironmentVariable("RAFTKV_LAST_PEERS_APP");
        Assert.SkipWhen(released is null, "RAFTKV_LAST_PEERS_APP is not set.");
        using TestNetwork network = TestNetwork.Create();
        Deployment deployment = new(network, "orders") { Program = released!, Arguments = ["--RaftKv:ActivatesFormats=false"] };
        Pod[] pods = await deployment.StartAsync(deployment.AddHosts(3));
        await pods[0].PutAsync("key", "value");

        foreach (string program in (string[])[Deployment.CurrentProgram, released!])
        {
            deployment.Program = program;
            for (int at = 0; at < pods.Length; at++)
            {
                Pod next = (await deployment.StartAsync(deployment.AddHosts(1)))[0];
                await deployment.StopAsync(pods[at]);
                pods[at] = next;
                Assert.Equal("value", await next.GetAsync("key"));
            }
        }
    }

    [Fact, Slow]
    public async Task A_deployment_with_default_directories_is_upgraded_and_then_restores_itself_after_losing_all_disks()
    {
        string? released = Environment.GetEnvironmentVariable("RAFTKV_LAST_PEERS_APP");
        Assert.SkipWhen(released is null, "RAFTKV_LAST_PEERS_APP is not set.");
        using TestNetwork network = TestNetwork.Create();
        string backups = Directory.CreateDirectory(Path.Combine(network.Folder, "backups")).FullName;
        Deployment deployment = new(network, "orders")
        {
            Program = released!, UsesDefaultDirectories = true, Arguments = [$"--RaftKv:Backup:Folder={backups}"],
        };
        // Release 0.11 bootstraps in a content root that the application has chosen.
        Pod[] pods = await deployment.StartAsync(deployment.AddHosts(3));
        await pods[0].PutAsync("before", "the upgrade");

        // The first pod keeps its directory, and the others are replaced with empty ones.
        deployment.Program = Deployment.CurrentProgram;
        for (int at = 0; at < pods.Length; at++)
        {
            await deployment.StopAsync(pods[at]);
            pods[at] = (await deployment.StartAsync(at == 0 ? [pods[at].Host] : deployment.AddHosts(1)))[0];
            await pods[at].Process.ReportsAsync("but not start a new one");
        }
        await pods[2].PutAsync("after", "the upgrade");
        await deployment.StopAsync(pods);

        pods = [.. deployment.AddHosts(3).Select(host => deployment.Start(host, null, $"--RaftKv:Restore:Folder={backups}"))];
        await Task.WhenAll(pods.Select(static pod => pod.ReadyAsync()));

        Assert.Equal("the upgrade", await pods[0].GetAsync("before"));
        Assert.Equal("the upgrade", await pods[1].GetAsync("after"));
    }
}
