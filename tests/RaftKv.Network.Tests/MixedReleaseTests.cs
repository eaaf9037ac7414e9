namespace RaftKv.Tests.Network;

/// <summary>Pods of this build and of the last release in one cluster. RAFTKV_LAST_PEERS_APP names RaftKv.PeersApp as built against that.</summary>
[Long]
public sealed class MixedReleaseTests
{
    [Fact]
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
}
