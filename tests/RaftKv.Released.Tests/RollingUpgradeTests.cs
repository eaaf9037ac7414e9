using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.NetworkInformation;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using RaftKv.Client;
using RaftKv.Coordination;
using RaftKv.Watch;

namespace RaftKv.Released.Tests;

/// <summary>Three servers of a release are upgraded one by one while clients write, watch and hold a lock.</summary>
public sealed class RollingUpgradeTests : IAsyncDisposable
{
    private const int PutsBetweenSteps = 200;
    private const int AcceptedEvent = 22;
    private const int RefusedEvent = 23;

    private readonly TemporaryFolder _folder = new();
    private readonly string[] _clientUrls = [ServerProcess.FreeUrl(), ServerProcess.FreeUrl(), ServerProcess.FreeUrl()];
    private readonly string[] _peerUrls = [ServerProcess.FreeUrl(), ServerProcess.FreeUrl(), ServerProcess.FreeUrl()];
    private readonly ServerProcess?[] _members = new ServerProcess?[3];
    private readonly ConcurrentDictionary<string, long> _acknowledged = new();
    private readonly ConcurrentQueue<string> _endedLogs = new();
    private readonly HttpClient _http = new();
    private long _watched;

    // If this build has a newer machine format than the release, the upgrade also activates it while the clients write.
    [Fact, External]
    public async Task A_rolling_upgrade_loses_no_acknowledged_write_and_leaves_the_members_identical()
    {
        string released = Requires.Release();
        await Task.WhenAll(Enumerable.Range(0, 3).Select(member => StartAsync(member, released)));
        await using RaftKvClient client = new(
            new RaftKvClientOptions { EndPoints = string.Join(',', _clientUrls), RequestTimeout = Until.WaitLimit });
        await using LockHandle held = await client.Locks.AcquireAsync("job", new LockOptions { TimeToLive = TimeSpan.FromMinutes(5) });
        _watched = (await client.PutAsync("start", "")).Revision;
        using CancellationTokenSource stopWriting = new();
        using CancellationTokenSource stopWatching = new();
        Task writing = Task.WhenAll(Enumerable.Range(0, 4).Select(writer => WriteAsync(client, writer, stopWriting.Token)));
        Task watching = WatchAsync(client, stopWatching.Token);
        Task renewing = RenewAsync(client, stopWriting.Token);
        try
        {
            // The first member is killed, not stopped, and the second is taken back once.
            foreach ((int member, string program) in
                (ValueTuple<int, string>[])[(0, ServerProcess.RaftKv), (1, ServerProcess.RaftKv), (1, released), (1, ServerProcess.RaftKv),
                    (2, ServerProcess.RaftKv)])
            {
                await WritesGoOnAsync(writing);
                if (program == released)
                    await OpenUrgentConnectionsAsync(leader: 0, follower: member);
                if (member != 0)
                    await _members[member]!.TerminateAsync();
                await StartAsync(member, program);
            }

            await WritesGoOnAsync(writing);
            await OpenUrgentConnectionsAsync(leader: 0, follower: 2);
        }
        finally
        {
            await stopWriting.CancelAsync();
        }

        await Task.WhenAll(writing, renewing);
        long last = (await client.PutAsync("end", "")).Revision;
        await Until.True(() => Volatile.Read(ref _watched) >= last || watching.IsCompleted, "the watch has seen everything");
        await stopWatching.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => watching);
        Assert.False(held.Lost.IsCancellationRequested);
        await AllHoldTheSameAsync(last);
        AssertNoWarningAboutConnections();
    }

    [Fact, Long]
    public async Task Leases_and_expiring_keys_keep_their_remaining_time_and_then_expire()
    {
        string released = Requires.Release();
        await Task.WhenAll(Enumerable.Range(0, 3).Select(member => StartAsync(member, released)));
        await using RaftKvClient client = new(
            new RaftKvClientOptions { EndPoints = string.Join(',', _clientUrls), RequestTimeout = Until.WaitLimit });
        (TimeSpan brief, TimeSpan month) = (TimeSpan.FromSeconds(10), TimeSpan.FromDays(30));
        Stopwatch watch = Stopwatch.StartNew();
        long lasting = (await client.Leases.GrantAsync(month)).Id;
        await client.PutAsync("leased", "", new PutOptions { Lease = (await client.Leases.GrantAsync(brief)).Id });
        await client.PutAsync("expiring", "", new PutOptions { TimeToLive = brief });

        for (int member = 0; member < 3; member++)
        {
            await _members[member]!.TerminateAsync();
            await StartAsync(member, ServerProcess.RaftKv);
            await CountAsync();
        }

        await Until.True(async () => await CountAsync() == 0, "both keys expire");
        Assert.InRange((await client.Leases.GetAsync(lasting))!.Remaining, month - watch.Elapsed - TimeSpan.FromSeconds(1), month);

        async Task<long> CountAsync()
        {
            long count = await client.CountAsync(KeyRange.All);
            Assert.True(count == 2 || watch.Elapsed >= brief, "A key has expired early.");
            return count;
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (ServerProcess member in _members.OfType<ServerProcess>())
            await member.DisposeAsync();
        _http.Dispose();
        _folder.Dispose();
    }

    private async Task StartAsync(int member, string program)
    {
        if (Interlocked.Exchange(ref _members[member], null) is { } before)
        {
            await before.DisposeAsync();
            _endedLogs.Enqueue(before.Log);
        }
        string cluster = string.Join(',', _peerUrls.Select((url, at) => $"m{at}={url}"));
        _members[member] = await ServerProcess.StartAsync(
            program, Path.Combine(_folder.Path, $"m{member}"), _clientUrls[member], $"--name=m{member}", $"--listen-peer-urls={_peerUrls[member]}",
            $"--initial-advertise-peer-urls={_peerUrls[member]}", $"--initial-cluster={cluster}");
        Uri probe = new($"{_clientUrls[member]}/readyz");
        await Until.True(async () => (await _http.GetAsync(probe)).StatusCode == HttpStatusCode.OK, $"member {member} is ready");
    }

    // Only a leader and its followers exchange urgent traffic. A follower accepts two main connections, so a third one is urgent.
    private async Task OpenUrgentConnectionsAsync(int leader, int follower)
    {
        await Until.True(
            async () =>
            {
                JsonNode status = await CallAsync(_clientUrls[leader], "status", "{}");
                string id = status["header"]!["member_id"]!.ToString();
                if (status["leader"]?.ToString() == id)
                    return true;
                foreach (string url in _clientUrls)
                    await CallAsync(url, "transfer-leadership", $$"""{"targetID":"{{id}}"}""");
                return false;
            },
            $"member {leader} leads");
        await Until.True(() => CountAccepted(leader) > 2 && CountAccepted(follower) > 2, "urgent connections are open in both directions");

        int CountAccepted(int member) => IPGlobalProperties.GetIPGlobalProperties().GetActiveTcpConnections()
            .Where(connection => connection.State == TcpState.Established && connection.LocalEndPoint.Port == new Uri(_peerUrls[member]).Port)
            .DistinctBy(static connection => connection.RemoteEndPoint).Count();
    }

    private async Task<JsonNode> CallAsync(string url, string method, string body)
    {
        using StringContent request = new(body);
        using HttpResponseMessage response = await _http.PostAsync(new Uri($"{url}/v3/maintenance/{method}"), request);
        return JsonNode.Parse(await response.Content.ReadAsStringAsync())!;
    }

    // A slow machine can also cause warnings about a main connection: a long restart, a timeout, or an exit in the middle of a handshake.
    private void AssertNoWarningAboutConnections()
    {
        JsonNode[] lines =
        [
            .. _endedLogs.Concat(_members.Select(static member => member!.Log)).SelectMany(static log => log.Split('\n'))
                .Where(static line => line.StartsWith('{') && line.EndsWith('}')).Select(static line => JsonNode.Parse(line)!),
        ];
        Assert.Contains(lines, static line => (int?)line["event-id"] == AcceptedEvent);
        Assert.Empty(lines.Where(static line => (string?)line["level"] != "info" && IsUnexpected(line)).Select(static line => $"{line["msg"]}"));

        static bool IsUnexpected(JsonNode line) => (int?)line["event-id"] == RefusedEvent
            ? !Regex.IsMatch($"{line["reason"]}", "^(nothing was received from it|it closed the connection)")
            : Regex.IsMatch($"{line["msg"]}", "urgent|purpose|frame");
    }

    private static async Task RenewAsync(RaftKvClient client, CancellationToken stop)
    {
        long lease = (await client.Leases.GrantAsync(TimeSpan.FromMinutes(5), cancellationToken: CancellationToken.None)).Id;
        while (!stop.IsCancellationRequested)
        {
            await client.Leases.KeepAliveAsync(lease, CancellationToken.None);
            await Task.Delay(TimeSpan.FromMilliseconds(50), TimeProvider.System, CancellationToken.None);
        }
    }

    private Task WritesGoOnAsync(Task writing)
    {
        int wanted = _acknowledged.Count + PutsBetweenSteps;
        return Until.True(() => _acknowledged.Count >= wanted || writing.IsCompleted, "writes go on");
    }

    private async Task WriteAsync(RaftKvClient client, int writer, CancellationToken stop)
    {
        for (int number = 0; !stop.IsCancellationRequested; number++)
        {
            string key = $"load/{writer}/{number}";
            try
            {
                _acknowledged[key] = (await client.PutAsync(key, key, cancellationToken: CancellationToken.None)).Revision;
            }
            catch (RaftKvException lost) when (lost.Outcome == WriteOutcome.Unknown)
            {
                // Its member ended under it, so nothing was promised.
            }
        }
    }

    private async Task WatchAsync(RaftKvClient client, CancellationToken stop)
    {
        await foreach (WatchBatch batch in client.WatchAsync(KeyRange.All, new WatchOptions { FromRevision = _watched + 1 }, stop))
        {
            foreach (WatchEvent change in batch.Events)
                Assert.Equal(Interlocked.Increment(ref _watched), change.Revision);
        }
    }

    private async Task AllHoldTheSameAsync(long revision)
    {
        HashSet<string> hashes = [];
        foreach (ServerProcess member in _members.OfType<ServerProcess>())
        {
            await using RaftKvClient client = member.Connect();
            Dictionary<string, long> stored =
                await client.EnumerateAsync(KeyRange.Prefix("load/")).ToDictionaryAsync(item => item.ValueText, item => item.ModRevision);
            Assert.Empty(_acknowledged.Where(put => stored.GetValueOrDefault(put.Key) != put.Value));
            hashes.Add((await CallAsync(member.Url, "hashkv", $$"""{"revision":"{{revision}}"}"""))["hash"]!.ToString());
        }

        Assert.Single(hashes);
    }
}
