namespace RaftKv.Tests.Network;

/// <summary>Two deployments with the same secret and cluster name stay apart, because each has its own discovery.</summary>
[Long]
public sealed class SecondDeploymentTests
{
    [Fact, Slow]
    public async Task An_empty_replica_at_the_address_of_an_evicted_pod_does_not_join()
    {
        using TestNetwork network = TestNetwork.Create();
        (Deployment production, Deployment other) = (new(network, "production"), new(network, "other"));
        Pod[] pods = await production.StartAsync(production.AddHosts(3));
        await pods[0].PutAsync("key", "production");
        await production.KillAsync(pods[1..]);

        Pod outsider = other.Start(pods[1].Host);
        await outsider.Process.ReportsAsync("has no leader");
        await Task.WhenAll(production.AddHosts(2).Select((host, at) => production.Start(host, volume: pods[at + 1].Host.Name).ReadyAsync()));
        await other.StartAsync(other.AddHosts(2));

        Assert.Equal("", await outsider.GetAsync("key"));
        PodStatus[] both = await Task.WhenAll(pods[0].ReadyAsync(), outsider.ReadyAsync());
        Assert.Empty(both[0].Members.Select(static member => member.Id).Intersect(both[1].Members.Select(static member => member.Id)));
        Assert.All(both, static status => Assert.Null(status.Conflict));
    }

    [Fact, Slow]
    public async Task A_copied_volume_in_another_deployment_does_not_replace_a_restarting_pod()
    {
        using TestNetwork network = TestNetwork.Create();
        (Deployment production, Deployment staging) = (new(network, "production"), new(network, "staging"));
        Pod[] pods = await production.StartAsync(production.AddHosts(3));
        await pods[0].PutAsync("key", "snapshot");
        foreach (Pod pod in pods)
        {
            await pod.GetAsync("key");
            pod.Process.Freeze();
            pod.Host.Run($"mkdir -p {staging.VolumeOf("")}; cp -a {production.VolumeOf(pod.Host.Name)} {staging.VolumeOf(pod.Host.Name)}");
            pod.Process.Thaw();
        }

        await production.KillAsync(pods[2]);
        TestHost[] hosts = staging.AddHosts(3);
        Pod copy = staging.Start(hosts[2], volume: pods[2].Host.Name);
        await copy.Process.ReportsAsync("a copy from another deployment");
        Pod[] copies = [staging.Start(hosts[0], volume: pods[0].Host.Name), staging.Start(hosts[1], volume: pods[1].Host.Name), copy];
        await copy.PutAsync("key", "staging");
        Pod restarted = production.Start(production.AddHosts(1)[0], volume: pods[2].Host.Name);

        Assert.Equal("snapshot", await restarted.GetAsync("key"));
        await restarted.PutAsync("key", "production");
        Assert.Equal("staging", await copies[0].GetAsync("key"));
        await production.UntilRecordedAsync(pods[0], pods[1], restarted);
        await staging.UntilRecordedAsync(copies);
    }
}
