namespace RaftKv.Etcd.Tests.Differential;

/// <summary>Both programs get the same calls for members, leases and maintenance, at leaders and followers and with members down.</summary>
public sealed class CallComparisonTests : IAsyncDisposable
{
    private const int Steps = 120;
    private const string Unhealthy = "unhealthy cluster";

    private readonly ComparedCluster _ours = new(etcd: null);
    private readonly List<string> _story = [];
    private readonly List<string> _differences = [];
    private readonly List<char> _up = [.. ComparedCluster.InitialMembers];
    private ComparedCluster _theirs = new(etcd: null);
    private char _leader = 'a';

    public static TheoryData<int> Rounds => Seeds.Take(2);

    public async ValueTask DisposeAsync() => await BothAsync(cluster => cluster.DisposeAsync().AsTask());

    [Theory, External, Slow]
    [MemberData(nameof(Rounds))]
    public async Task RaftKv_and_etcd_respond_identically_to_random_calls(int seed)
    {
        string etcd = Programs.Require("etcd");
        await _theirs.DisposeAsync();
        _theirs = new ComparedCluster(etcd);
        Random random = new(seed);
        await BothAsync(cluster => cluster.StartAsync());
        char down = default;
        for (int step = 0; step < Steps; step++)
        {
            // In the middle third a follower is down.
            if (step == Steps / 3)
                await StopAsync(down = random.Pick([.. _up.Where(name => name != _leader)]));
            if (step == 2 * Steps / 3)
            {
                await BothAsync(cluster => cluster.StartAsync(down));
                _up.Add(down);
            }
            await BothAsync(cluster => cluster.SettleAsync(_leader));
            (string path, string body) = Draw(random);
            await CompareAsync(random.Pick([.. _up]), path, body);
        }
        await CompareRemovalAsync(random);
        await CompareWithoutMajorityAsync(random);
        Assert.True(_differences.Count == 0, $"RAFTKV_SEED={seed}\n{string.Join('\n', _differences)}\nafter:\n{string.Join('\n', _story)}");
    }

    private (string Path, string Body) Draw(Random random)
    {
        string lease = random.Pick("1", "2", "-3", "9223372036854775807");
        char initialMember = random.Pick([.. ComparedCluster.InitialMembers]);
        char spare = random.Pick([.. ComparedCluster.Spares]);
        // Nobody is removed who is needed later: a founder only where that has to be refused.
        char removed = _up.Count == 2 && _up.Contains(initialMember) && random.Next(2) == 0 ? initialMember : spare;
        string urls = random.Pick(
            $"\"@{spare}\"", $"\"@{spare}\"", $"\"@{spare}\"", $"\"@{initialMember}\"", "\"nowhere\"", "\"http://127.0.0.1\"", "");
        string alarm = random.Pick("NOSPACE", "NOSPACE", "NONE");
        return random.Pick(
            ("lease/grant", $$"""{"ID":"{{lease}}","TTL":"{{random.Pick("3600", "1000", "9000000000", "9000000001")}}"}"""),
            ("lease/grant", $$"""{"ID":"{{lease}}","TTL":"3600"}"""),
            ("lease/revoke", $$"""{"ID":"{{random.Pick(lease, lease, "0")}}"}"""),
            ("lease/keepalive", $$"""{"ID":"{{random.Pick(lease, lease, "0")}}"}"""),
            ("lease/timetolive", $$"""{"ID":"{{random.Pick(lease, lease, "0")}}","keys":{{random.Pick("true", "false")}}}"""),
            ("lease/leases", "{}"),
            ("kv/put", $$"""{"key":"{{Seat.Base64($"{initialMember}")}}","lease":"{{random.Pick(lease, lease, "0")}}"}"""),
            ("kv/compaction", $$"""{"revision":{{random.Next(1, 8)}},"physical":true}"""),
            ("maintenance/status", "{}"),
            ("maintenance/hashkv", $$"""{"revision":{{random.Pick(0, random.Next(8), 1000)}}}"""),
            ("maintenance/defragment", "{}"),
            ("maintenance/alarm", $$"""{"action":"{{random.Pick("GET", "GET", "ACTIVATE")}}","memberID":"#a","alarm":"{{alarm}}"}"""),
            ("maintenance/alarm", $$"""{"action":"DEACTIVATE","memberID":"#{{random.Pick('a', 'a', 'b')}}","alarm":"{{alarm}}"}"""),
            ("maintenance/transfer-leadership", $$"""{"targetID":"#{{random.Pick([spare, .. _up])}}"}"""),
            ("cluster/member/list", $$"""{"linearizable":{{random.Pick("true", "false")}}}"""),
            ("cluster/member/add", $$"""{"peerURLs":[{{urls}}],"isLearner":true}"""),
            // Never with what is no URL, of which etcd dies.
            ("cluster/member/update", $$"""{"ID":"#{{spare}}","peerURLs":["@{{initialMember}}"]}"""),
            ("cluster/member/update", $$"""{"ID":"#{{initialMember}}","peerURLs":["@{{initialMember}}"]}"""),
            ("cluster/member/promote", $$"""{"ID":"#{{random.Pick(spare, spare, initialMember)}}"}"""),
            ("cluster/member/remove", $$"""{"ID":"#{{removed}}"}"""));
    }

    private async Task CompareAsync(char at, string path, string body)
    {
        // For five seconds after a member has connected, etcd calls its cluster unhealthy. And the number of a member depends on the second.
        string theirs = "";
        bool isHarmless = _up.Count == 3 || (path == "cluster/member/remove" && !_up.Contains(body[^3]));
        bool IsPassing() => (isHarmless && theirs.Contains(Unhealthy, StringComparison.Ordinal))
            || (path == "cluster/member/add" && theirs.Contains("ID removed", StringComparison.Ordinal));
        await Until.True(async () => (theirs = await _theirs.CallAsync(at, path, body)).Length > 0 && !IsPassing(), "etcd calls itself healthy");
        _story.Add($"{at} ({_leader} leads, {string.Concat(_up)} run): {path} {body} -> {theirs}");
        // A new member has no vote here, so it is added also while another is down.
        if (path == "cluster/member/add" && theirs.Contains(Unhealthy, StringComparison.Ordinal))
            return;
        string ours = await _ours.CallAsync(at, path, body);
        // Of a voter that is behind, etcd says that it is a learner that is behind.
        if (path == "cluster/member/promote" && !_up.Contains(body[^3])
            && ComparedCluster.InitialMembers.Contains(body[^3], StringComparison.Ordinal))
            theirs = theirs.Replace(" which is in sync with leader", "", StringComparison.Ordinal);
        // etcd remembers the hash of each revision that it has compacted to.
        bool isRemembered = path == "maintenance/hashkv"
            && _story.Exists(reported => reported.Contains($"kv/compaction {body[..^1]},\"physical\":true}} -> {{header", StringComparison.Ordinal));
        if (ours != theirs && !isRemembered)
            _differences.Add($"{_story[^1]}\n    raftkv: {ours}");
        if (path == "maintenance/transfer-leadership" && !theirs.Contains("code:", StringComparison.Ordinal))
            _leader = body[^3];
    }

    // Of a follower that runs or is down, at another member.
    private async Task CompareRemovalAsync(Random random)
    {
        await BothAsync(cluster => cluster.SettleAsync(_leader));
        char removed = random.Pick([.. _up.Where(name => name != _leader)]);
        char at = random.Pick([.. _up.Where(name => name != removed)]);
        if (random.Next(2) == 0)
            await StopAsync(removed);
        await CompareAsync(at, "cluster/member/remove", $$"""{"ID":"#{{removed}}"}""");
        await StopAsync(removed);
        await BothAsync(cluster => cluster.SettleAsync(_leader));
        await CompareAsync(at, "cluster/member/list", "{}");
    }

    private async Task CompareWithoutMajorityAsync(Random random)
    {
        await BothAsync(cluster => cluster.SettleAsync(_leader));
        char left = random.Pick([.. _up]);
        foreach (char name in _up.Where(name => name != left).OrderBy(name => name == _leader).ToArray())
            await StopAsync(name);
        await BothAsync(cluster => Until.True(
            async () => (await cluster.CallAsync(left, "maintenance/status", "{}")).Contains("no leader", StringComparison.Ordinal), "nobody leads"));
        string[] local = ["maintenance/status", "maintenance/hashkv", "maintenance/defragment", "cluster/member/list", "lease/leases"];
        foreach (string path in local)
            await CompareAsync(left, path, "{}");
        await CompareAsync(left, "maintenance/transfer-leadership", """{"targetID":"#a"}""");
    }

    private Task StopAsync(char name)
    {
        _up.Remove(name);
        return BothAsync(cluster => cluster.StopAsync(name));
    }

    private Task BothAsync(Func<ComparedCluster, Task> action) => Task.WhenAll(action(_theirs), action(_ours));
}
