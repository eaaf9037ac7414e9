using System.Text.Json.Nodes;

namespace RaftKv.Etcd.Tests.Differential;

/// <summary>
/// Three members of one of both programs. Requests and answers name members and addresses by letters, as <c>#a</c> and <c>@a</c>, so that they
/// are the same for both.
/// </summary>
/// <param name="etcd">The program of etcd; null for <c>raftkv</c>.</param>
internal sealed class ComparedCluster(string? etcd) : IAsyncDisposable
{
    public const string InitialMembers = "abc";

    /// <summary>Names for members that are added and never started.</summary>
    public const string Spares = "xyz";

    // Sizes, positions in the log, times, and what etcd 3.5 has not got.
    private static readonly string[] Incomparable =
    [
        "cluster_id", "raft_term", "raftTerm", "raftIndex", "raftAppliedIndex", "dbSize", "dbSizeInUse", "dbSizeQuota", "downgradeInfo",
        "hash_revision", "error", "clientURLs",
    ];

    private readonly TemporaryFolder _folder = new();
    private readonly Dictionary<char, Seat> _seats = [];
    private readonly Dictionary<char, ServerRun> _running = [];
    private readonly Dictionary<char, string> _ids = [];

    public async Task StartAsync()
    {
        foreach (char name in InitialMembers + Spares)
            (_seats[name], _ids[name]) = (new Seat(_folder.Path, $"{name}"), $"{9_000_000_000 + name}");
        await Task.WhenAll(InitialMembers.Select(StartAsync).ToArray());
        foreach (char name in InitialMembers)
            _ids[name] = $"{await _seats[name].IdAsync()}";
    }

    public Task StartAsync(char name)
    {
        string[] flags = [.. _seats[name].Flags([.. InitialMembers.Select(initialMember => _seats[initialMember])]), "--election-timeout=2000"];
        return (_running[name] = etcd is null ? ServerRun.Here(flags) : ServerRun.Apart([etcd, .. flags], _folder.Path)).ServesAsync();
    }

    public async Task StopAsync(char name)
    {
        if (_running.Remove(name, out ServerRun? run))
            await run.DisposeAsync();
    }

    /// <summary>Waits until a member leads, and all that run know it and have applied what it has.</summary>
    public Task SettleAsync(char leader) => Until.True(
        async () =>
        {
            JsonNode[] all = await Task.WhenAll(_running.Keys.Select(name => _seats[name].CallAsync("maintenance/status")));
            char present = _running.Keys.FirstOrDefault(name => _ids[name] == (string?)all[0]["leader"]);
            if (present != default && present != leader)
                await CallAsync(present, "maintenance/transfer-leadership", $$"""{"targetID":"#{{leader}}"}""");
            string? last = (string?)all[0]["raftIndex"];
            return all.All(status =>
                (string?)status["leader"] == _ids[leader] && (string?)status["raftAppliedIndex"] == last && (string?)status["raftIndex"] == last);
        },
        $"{leader} leads");

    public async Task<string> CallAsync(char at, string path, string body)
    {
        foreach ((char name, Seat seat) in _seats)
            body = body.Replace($"#{name}", _ids[name], StringComparison.Ordinal).Replace($"@{name}", seat.PeerUrl, StringComparison.Ordinal);
        JsonNode response;
        try
        {
            response = await _seats[at].CallAsync(path, body);
        }
        catch (HttpRequestException e)
        {
            string log = _running[at].Log;
            throw new InvalidOperationException($"{etcd ?? "raftkv"} did not answer {path} {body}:\n{log[^Math.Min(log.Length, 3000)..]}", e);
        }
        if (response["member"] is { } added)
        {
            // The first name that no present member has.
            char name = Spares.First(spare => response["members"]!.AsArray().All(member => member!["ID"]!.ToString() != _ids[spare]
                || _ids[spare] == added["ID"]!.ToString()));
            _ids[name] = (string)added["ID"]!;
        }
        return Describe(response["result"] ?? response);
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_running.Values.Select(run => run.DisposeAsync().AsTask()));
        _folder.Dispose();
    }

    private string Describe(JsonNode? node)
    {
        if (node is JsonArray list)
            return $"[{string.Join(' ', list.Select(Describe).Order(StringComparer.Ordinal))}]";
        if (node is JsonObject fields)
        {
            // What is left of a lease depends on the moment.
            bool IsNotified(string name) => !Incomparable.Contains(name) && !(name == "TTL" && fields.ContainsKey("grantedTTL"));
            return $"{{{string.Join(' ', fields.Where(named => IsNotified(named.Key)).Select(named => $"{named.Key}:{Describe(named.Value)}"))}}}";
        }
        string text = node!.ToString();
        foreach ((char name, Seat seat) in _seats)
            text = text.Replace(_ids[name], $"#{name}", StringComparison.Ordinal).Replace(seat.PeerUrl, $"@{name}", StringComparison.Ordinal);
        return text;
    }
}
