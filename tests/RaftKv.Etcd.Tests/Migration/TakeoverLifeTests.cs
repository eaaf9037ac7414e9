using System.Globalization;
using RaftKv.Etcd.Tests.Lives;
using RaftKv.EtcdSamples;

namespace RaftKv.Etcd.Tests;

/// <summary>
/// Clusters of real etcds that have lived are killed and taken over, and answer as they did. Every third life's files are turned into those
/// of 3.7 first. More lives than a few: <c>RAFTKV_ROUNDS=50</c>, from <c>RAFTKV_FROM</c> on.
/// </summary>
public sealed class TakeoverLifeTests
{
    private const int Steps = 7;

    public static TheoryData<int> Seeds => [.. Enumerable.Range(Setting("RAFTKV_FROM", 1), 3 * Setting("RAFTKV_ROUNDS", 1))];

    [Theory, External, Slow]
    [MemberData(nameof(Seeds))]
    public Task A_cluster_is_taken_over_after_any_random_history(int seed) => LiveAsync(seed, async life =>
    {
        for (int step = 0; step < Steps; step++)
            TestContext.Current.TestOutputHelper!.WriteLine(await life.StepAsync());
        if (seed % 2 == 0)
            await life.RestartAllAsync();
        await life.SendAsync(seed % 2 == 0 ? 300 : 10);
        if (seed % 4 < 2)
            await life.LeaveOneBehindAsync();
    });

    [Fact, External, Slow]
    public Task A_follower_that_was_once_sent_a_snapshot_is_taken_over() => LiveAsync(0, async life =>
    {
        await life.JoinAsync(isRefusedFirst: false, promotes: true);
        await life.JoinAsync(isRefusedFirst: false, promotes: true);
        await life.AwayAsync(life.Members[2], requests: 80);
        await life.Members[2].Server!.ReportsAsync("applied snapshot");
        await life.LeaveOneBehindAsync();
    });

    [Fact, External]
    public async Task A_learner_whose_address_changed_remains_a_learner_although_etcd_drops_the_flag()
    {
        await using EtcdLife life = new(seed: 1);
        await life.BeginAsync();
        using (EtcdSession root = await EtcdSession.OpenAsync(life.Members[0].Server!))
        {
            ulong id = (await root.Members.MemberAddAsync(new() { PeerURLs = { Nowhere() }, IsLearner = true }, root.Call)).Member.ID;
            await root.Members.MemberUpdateAsync(new() { ID = id, PeerURLs = { Nowhere() } }, root.Call);
        }
        await life.SendAsync(100);
        await life.KillAsync();

        string found = await Tool.SucceedAsync("check-etcd", $"--data-dir={life.Members[0].DataDirectory}");
        Assert.Contains("learner true", found, StringComparison.Ordinal);
        static string Nowhere() => $"http://127.0.0.1:{TestServer.FreePort()}";
    }

    [Fact, External]
    public Task A_learner_that_etcd_rejected_is_not_taken_over_as_a_member() => LiveAsync(0, async life =>
    {
        await life.RestartAllAsync();
        await life.JoinAsync(isRefusedFirst: true, promotes: true);
    });

    private static async Task LiveAsync(int seed, Func<EtcdLife, Task> live)
    {
        Programs.Require("etcd");
        await using EtcdLife life = new(seed);
        await life.BeginAsync();
        await live(life);
        Dictionary<string, List<string>> before = await life.DescribeAsync();
        await life.KillAsync();
        foreach (LivingMember member in life.Members.Where(_ => seed > 0 && seed % 3 == 0))
            LaterEtcd.ConvertDirectory(member.DataDirectory, "3.7.0");

        await Task.WhenAll(life.Members.Select(member => member.StartRaftKvAsync()));
        Dictionary<string, List<string>> after = await life.DescribeAsync();
        Assert.Subset(after.Keys.ToHashSet(), before.Keys.ToHashSet());
        // One that was left behind has caught up. The first line has its own number.
        foreach ((string name, List<string> lines) in after)
            Assert.Equal(before.GetValueOrDefault(name) ?? [lines[0], .. before.Values.First()[1..]], lines);
    }

    private static int Setting(string name, int otherwise) =>
        Environment.GetEnvironmentVariable(name) is { } given ? int.Parse(given, CultureInfo.InvariantCulture) : otherwise;
}
