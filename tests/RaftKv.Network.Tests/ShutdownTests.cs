using System.Globalization;

namespace RaftKv.Tests.Network;

/// <summary>Orderly shutdowns of pods without volumes keep the quorum. RAFTKV_ROUNDS repeats each on one cluster.</summary>
[Long]
public sealed class ShutdownTests
{
    private static readonly TimeSpan GracePeriod = TimeSpan.FromSeconds(30);

    private static int Rounds => int.Parse(Environment.GetEnvironmentVariable("RAFTKV_ROUNDS") ?? "1", CultureInfo.InvariantCulture);

    [Theory, Slow]
    [InlineData(false)]
    [InlineData(true)]
    public Task Votes_and_leadership_move_while_requests_drain(bool usesHttpPort) => RunAsync(usesHttpPort, async (deployment, old) =>
    {
        // One at a time, then three at once.
        List<Pod> next = [];
        foreach (Pod pod in old)
        {
            next.AddRange(await deployment.StartAsync(deployment.AddHosts(1)));
            await DrainAndKillAsync(deployment, [pod], next[^1]);
        }

        Pod[] last = await deployment.StartAsync(deployment.AddHosts(3));
        await DrainAndKillAsync(deployment, [.. next], last[0]);
        return last;
    });

    [Theory, Slow]
    [InlineData(false)]
    [InlineData(true)]
    public Task Stopping_voters_wait_for_paused_learners(bool usesHttpPort) => RunAsync(usesHttpPort, async (deployment, voters) =>
    {
        Pod[] learners = await deployment.StartAsync(deployment.AddHosts(2));
        Array.ForEach(learners, static learner => learner.Process.Freeze());
        Task stopping = deployment.StopAsync(voters[..2]);
        await stopping.WaitAsync(TimeSpan.FromSeconds(2.5), TimeProvider.System).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Array.ForEach(learners, static learner => learner.Process.Thaw());
        await stopping;
        return [voters[2], .. learners];
    });

    [Theory, Slow]
    [InlineData(false)]
    [InlineData(true)]
    public Task Seven_replicas_shrink_to_three_just_after_a_leader_change(bool usesHttpPort) => RunAsync(usesHttpPort, async (deployment, voters) =>
    {
        Pod[] learners = await deployment.StartAsync(deployment.AddHosts(4));
        int requested = 0;
        await Until.True(() => voters[requested++ % voters.Length].TryTransferLeadershipAsync(), "the leader has changed");
        await deployment.StopAsync([.. voters, learners[3]]);
        return learners[..3];
    });

    [Theory, Slow]
    [InlineData(false)]
    [InlineData(true)]
    public Task Three_ready_learners_take_over_when_all_voters_stop_at_once(bool usesHttpPort) => RunAsync(usesHttpPort, async (deployment, voters) =>
    {
        Pod[] learners = await deployment.StartAsync(deployment.AddHosts(3));
        await deployment.StopAsync(voters);
        return learners;
    });

    [Fact, Slow]
    public async Task A_StatefulSet_keeps_its_voters_at_the_lowest_ordinals_and_restarts_with_three_pods()
    {
        using TestNetwork network = TestNetwork.Create();
        Deployment set = new(network, "orders");
        TestHost[] hosts = [.. Enumerable.Range(0, 5).Select(ordinal => network.AddHost($"orders-{ordinal}"))];
        Pod[] high = await set.StartAsync(hosts[2..]);
        await high[0].PutAsync("key", "value");
        Pod[] pods = [.. await set.StartAsync(hosts[..2]), .. high];
        // The preference alone would take minutes. A voter that stops hands its vote to the lowest ordinal at once.
        foreach (int ordinal in (int[])[3, 4])
        {
            await set.StopAsync(pods[ordinal]);
            pods[ordinal] = (await set.StartAsync(hosts[ordinal]))[0];
        }

        long[] lowest = [.. (await Task.WhenAll(pods[..3].Select(static pod => pod.ReadyAsync()))).Select(static status => status.Id).Order()];
        await Task.WhenAll(pods.Select(pod => pod.UntilAsync(status => status.Voters.Order().SequenceEqual(lowest), "pods 0 to 2 vote")));
        await set.StopAsync(pods);

        Pod first = set.Start(hosts[0]);
        await first.Process.ReportsAsync("Start the missing replicas");
        await set.StartAsync(hosts[1..3]);
        Assert.Equal("value", await first.GetAsync("key"));
        Assert.All(pods.Append(first), static pod => Assert.DoesNotContain("force-new-cluster", pod.Process.Log, StringComparison.Ordinal));
    }

    // Each round begins and ends with three pods that vote.
    private static async Task RunAsync(bool usesHttpPort, Func<Deployment, Pod[], Task<Pod[]>> round)
    {
        using TestNetwork network = TestNetwork.Create();
        Deployment deployment = new(network, "orders", usesHttpPort);
        Pod[] pods = await deployment.StartAsync(deployment.AddHosts(3));
        for (int number = 0; number < Rounds; number++)
        {
            await pods[0].PutAsync("round", $"{number}");
            pods = await round(deployment, pods);
            long[] ids = [.. (await Task.WhenAll(pods.Select(static pod => pod.ReadyAsync()))).Select(static status => status.Id).Order()];
            await pods[0].UntilAsync(status => status.Voters.Order().SequenceEqual(ids), "the remaining pods vote");
            Assert.Equal($"{number}", await pods[^1].GetAsync("round"));
        }
    }

    // The kill comes as soon as the votes have moved, which is no easier on the cluster than at the end of the grace period.
    private static async Task DrainAndKillAsync(Deployment deployment, Pod[] pods, Pod successor)
    {
        long[] ids = [.. (await Task.WhenAll(pods.Select(static pod => pod.ReadyAsync()))).Select(static status => status.Id)];
        StreamReader[] streams = await Task.WhenAll(pods.Select(static pod => pod.OpenEventsAsync()));
        Task[] exits = [.. pods.Select(static pod => pod.Process.StopAsync())];
        await successor.UntilAsync(
            status => status.Leader is { } leader && !ids.Contains(leader) && !status.Voters.Intersect(ids).Any(), "the votes have moved")
            .WaitAsync(GracePeriod);

        // The requests that drain are still served.
        await successor.PutAsync("event", "during the drain");
        foreach (StreamReader stream in streams)
            Assert.Equal("during the drain", await stream.ReadLineAsync().WaitAsync(GracePeriod));
        Assert.DoesNotContain(exits, static exit => exit.IsCompleted);
        await deployment.KillAsync(pods);
        Array.ForEach(streams, static stream => stream.Dispose());
    }
}
