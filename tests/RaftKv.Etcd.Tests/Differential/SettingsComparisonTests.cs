using System.Globalization;
using System.Text.Json.Nodes;
using RaftKv.Tests.Support;

namespace RaftKv.Etcd.Tests.Differential;

/// <summary>Both programs get the same settings for a first start, a restart and a member that joins, and have to make the same of them.</summary>
public sealed class SettingsComparisonTests
{
    public static TheoryData<int> Rounds => Seeds.Take(2);

    [Theory, External, Slow]
    [MemberData(nameof(Rounds))]
    public async Task RaftKv_and_etcd_interpret_random_settings_identically(int seed)
    {
        string[] etcd = [Programs.Require("etcd")];
        Random random = new(seed);
        // One after the other at the same ports, for the members' numbers depend on them.
        (Seat first, Seat second) = (new("", random.Pick("a", "default", "etcd-0", "7")), new("", "b"));
        Dictionary<string, string> bootstrap = Bootstrap(random, first);
        Template[] steps =
        [
            new Template(random).Write(new(bootstrap)), new Template(random).Write(Stale(random, new(bootstrap), first)),
            new Template(random).Write(Joining(random, first, second)),
        ];
        List<(string Outcome, string Log)> theirs = await LiveAsync(etcd, steps, first, second);
        int compared = theirs.Count - (theirs[^1].Outcome == "refused" && steps[theirs.Count - 1].IsSloppy ? 1 : 0);
        List<(string Outcome, string Log)> ours = await LiveAsync(ServerRun.Own, steps[..compared], first, second);
        for (int at = 0; at < compared; at++)
        {
            Assert.True(theirs[at].Outcome == ours[at].Outcome, $"RAFTKV_SEED={seed}, step {at}:\n{steps[at]}\n"
                + $"etcd: {theirs[at].Outcome}\n{theirs[at].Log}\nraftkv: {ours[at].Outcome}\n{ours[at].Log}");
        }
    }

    private static Dictionary<string, string> Places(Random random, Seat seat) => new()
    {
        ["name"] = seat.Name,
        ["listen-client-urls"] = random.Pick(seat.ClientUrl, $"http://localhost:{seat.ClientPort}", $"{seat.ClientUrl},{seat.ClientUrl}"),
        ["advertise-client-urls"] = random.Pick(seat.ClientUrl, $"http://localhost:{seat.ClientPort},{seat.ClientUrl}"),
        ["listen-peer-urls"] = seat.PeerUrl,
        ["data-dir"] = random.Pick($"data-{seat.Name}", $"./var/lib/{seat.Name}/", ""),
    };

    private static Dictionary<string, string> Bootstrap(Random random, Seat seat)
    {
        Dictionary<string, string> settings = Places(random, seat);
        settings["initial-advertise-peer-urls"] = seat.PeerUrl;
        string cluster = Seat.Cluster(seat);
        if (seat.Name == "default" || random.Next(4) > 0)
            settings["initial-cluster"] = random.Next(10) > 0 ? cluster : random.Pick($"x{cluster}", $"{seat.Name}={Unused()}", seat.PeerUrl);
        if (random.Next(2) == 0)
            settings["initial-cluster-state"] = "new";
        return settings;
    }

    private static Dictionary<string, string> Stale(Random random, Dictionary<string, string> settings, Seat seat)
    {
        switch (random.Next(6))
        {
            case 0:
                settings["initial-cluster"] = $"x={Unused()},y={Unused()}";
                break;
            case 1:
                settings["data-dir"] = settings["data-dir"] is "" ? $"{seat.Name}.etcd" : settings["data-dir"];
                settings["name"] = "renamed";
                break;
            case 2:
                settings.Remove("initial-cluster");
                settings["discovery"] = $"{Unused()}/spent";
                break;
            case 3:
                settings["initial-cluster-state"] = "existing";
                break;
            case 4:
                settings.Remove("initial-cluster");
                settings.Remove("initial-advertise-peer-urls");
                break;
        }
        return settings;
    }

    private static Dictionary<string, string> Joining(Random random, Seat first, Seat seat)
    {
        Dictionary<string, string> settings = Places(random, seat);
        settings["initial-cluster"] = random.Pick(Seat.Cluster(first, seat), Seat.Cluster(seat, first), Seat.Cluster(first, seat) + ",");
        settings["initial-cluster-state"] = "existing";
        if (random.Next(2) == 0)
            settings["initial-advertise-peer-urls"] = seat.PeerUrl;
        return settings;
    }

    private static string Unused() => $"http://127.0.0.1:{TestServer.FreePort()}";

    // What came of each step, up to the first that was refused.
    private static async Task<List<(string Outcome, string Log)>> LiveAsync(string[] program, Template[] steps, Seat first, Seat second)
    {
        using TemporaryFolder folder = new();
        List<(string, string)> outcomes = [];
        ServerRun Start(Template step)
        {
            File.WriteAllLines(Path.Combine(folder.Path, "etcd.yml"), step.Lines);
            return ServerRun.Apart([.. program, .. step.Flags], folder.Path, step.Variables);
        }
        async Task<bool> ServesAsync(ServerRun run, Seat seat)
        {
            bool serves = await run.SettleAsync() is null;
            outcomes.Add(serves ? (await DescribeAsync(seat, folder.Path), "") : ("refused", run.Log[^Math.Min(run.Log.Length, 700)..]));
            return serves;
        }

        if (steps.Length == 0)
            return outcomes;
        await using (ServerRun bootstrapped = Start(steps[0]))
        {
            if (!await ServesAsync(bootstrapped, first) || steps.Length == 1)
                return outcomes;
        }
        await using ServerRun restarted = Start(steps[1]);
        if (!await ServesAsync(restarted, first) || steps.Length == 2)
            return outcomes;
        await first.SucceedAsync("cluster/member/add", $$"""{"peerURLs":["{{second.PeerUrl}}"],"isLearner":true}""");
        await using ServerRun joined = Start(steps[2]);
        await ServesAsync(joined, first);
        return outcomes;
    }

    private static async Task<string> DescribeAsync(Seat seat, string folder)
    {
        JsonNode header = (await seat.SucceedAsync("kv/put", """{"key":"aw=="}"""))["header"]!;
        IEnumerable<string> members = (await seat.SucceedAsync("cluster/member/list"))["members"]!.AsArray()
            .Select(member => $"{member!["name"]} {member["peerURLs"]!.ToJsonString()} {member["clientURLs"]?.ToJsonString()}");
        string quota = (await seat.GetAsync("/metrics")).Body.Split('\n')
            .Single(line => line.StartsWith("etcd_server_quota_backend_bytes", StringComparison.Ordinal)).Split(' ')[1];
        IEnumerable<string> directories = Directory.GetDirectories(folder, "member", SearchOption.AllDirectories)
            .Select(path => Path.GetRelativePath(folder, path));
        return $"cluster {header["cluster_id"]}, member {header["member_id"]}, revision {header["revision"]}, "
            + $"quota {Math.Max(0, double.Parse(quota, CultureInfo.InvariantCulture))}, {string.Join(", ", members.Concat(directories).Order())}";
    }
}
