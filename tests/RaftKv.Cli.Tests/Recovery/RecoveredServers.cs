using System.Text.Json.Nodes;

namespace RaftKv.Cli.Tests.Recovery;

/// <summary>Up to three servers in a folder. Members 2 and 3 are added as in etcd.</summary>
internal sealed class RecoveredServers(string folder) : RecoveredCluster, IAsyncDisposable
{
    private readonly Seat[] _seats = [new(folder, "a"), new(folder, "b"), new(folder, "c")];
    private readonly Dictionary<int, ServerRun> _runs = [];

    public Seat First => _seats[0];

    public Task StartAsync(int member, params string[] flags) =>
        (_runs[member] = ServerRun.Here([.. _seats[member - 1].Flags(_seats[..member]), .. flags])).ServesAsync();

    /// <summary>Starts member 1 as a process of another build.</summary>
    public Task StartReleasedAsync(string program, params string[] flags) =>
        (_runs[1] = ServerRun.Apart(["dotnet", program, "serve", .. First.Flags(), .. flags], folder)).ServesAsync();

    public Task FillAsync() => Task.WhenAll(Values.Select((value, index) => PutAsync(1, $"{index:d2}", value)));

    public Task PutAsync(int member, string key, byte[] value) =>
        RetryAsync(member, "kv/put", $$"""{"key":"{{Seat.Base64(key)}}","value":"{{Convert.ToBase64String(value)}}"}""");

    public override async Task StopAsync(int member)
    {
        await _runs[member].DisposeAsync();
        _runs.Remove(member);
    }

    public async ValueTask DisposeAsync() => await Task.WhenAll(_runs.Values.Select(static run => run.DisposeAsync().AsTask()));

    protected override async Task JoinAsync(int member)
    {
        await RetryAsync(1, "cluster/member/add", $$"""{"peerURLs":["{{_seats[member - 1].PeerUrl}}"]}""");
        await StartAsync(member, "--initial-cluster-state=existing");
    }

    // etcd's API lists a member as a voter while it is still catching up, but only a real voter can lead. Only the leader accepts the request.
    protected override async Task<bool> IsVoterAsync(int member)
    {
        string request = $$"""{"targetID":"{{await _seats[member - 1].IdAsync()}}"}""";
        JsonNode[] responses = await Task.WhenAll(_seats.Select(seat => seat.CallAsync("maintenance/transfer-leadership", request)));
        return responses.Any(static response => response["code"] is null);
    }

    protected override Task AppendAsync(int member, byte[] value) => PutAsync(member, "last", value);

    protected override async Task<IEnumerable<byte[]>> ReadAsync(int member) =>
        (await RetryAsync(member, "kv/range", """{"key":"AA==","range_end":"AA=="}"""))["kvs"]!.AsArray()
        .Select(static pair => Convert.FromBase64String((string)pair!["value"]!));

    // Repeats a call while the cluster is unavailable, as during an election.
    private async Task<JsonNode> RetryAsync(int member, string path, string body)
    {
        const int Unavailable = 14;
        JsonNode response = null!;
        await Until.True(async () => (int?)(response = await _seats[member - 1].CallAsync(path, body))["code"] != Unavailable, $"{path} is served");
        Assert.Null(response["message"]);
        return response;
    }
}
