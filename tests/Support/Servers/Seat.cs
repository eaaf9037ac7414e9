using System.Net;
using System.Text.Json.Nodes;

namespace RaftKv.Tests.Support;

/// <summary>The name, the ports and the directory of a member, which stay the same from one run of it to the next.</summary>
internal sealed class Seat(string folder, string name)
{
    private static readonly HttpClient Http = new() { Timeout = TimeSpan.FromMinutes(2) };

    public string Name => name;

    public int ClientPort { get; } = TestServer.FreePort();

    public string ClientUrl => $"http://127.0.0.1:{ClientPort}";

    public string PeerUrl { get; } = $"http://127.0.0.1:{TestServer.FreePort()}";

    public string DataDirectory => Path.Combine(folder, name);

    /// <summary>Where it keeps its data and listens.</summary>
    public string[] Places =>
    [
        $"--name={name}", $"--data-dir={DataDirectory}", $"--listen-client-urls={ClientUrl}", $"--advertise-client-urls={ClientUrl}",
        $"--listen-peer-urls={PeerUrl}",
    ];

    public static string Cluster(params IEnumerable<Seat> members) => string.Join(',', members.Select(member => $"{member.Name}={member.PeerUrl}"));

    /// <summary>Its flags as one of some founders; of a cluster of its own when there are none.</summary>
    public string[] Flags(params Seat[] initialMembers) =>
        [.. Places, $"--initial-advertise-peer-urls={PeerUrl}", $"--initial-cluster={Cluster(initialMembers.Length == 0 ? [this] : initialMembers)}"];

    public async Task<(HttpStatusCode Status, string Body)> GetAsync(string path)
    {
        using HttpResponseMessage response = await Http.GetAsync(ClientUrl + path);
        return (response.StatusCode, await response.Content.ReadAsStringAsync());
    }

    /// <summary>Calls the JSON gateway.</summary>
    /// <returns>The answer, or the error with its <c>code</c> and <c>message</c>.</returns>
    public async Task<JsonNode> CallAsync(string path, string body = "{}", TimeSpan? timeout = null)
    {
        using HttpRequestMessage request = new(HttpMethod.Post, $"{ClientUrl}/v3/{path}") { Content = new StringContent(body) };
        if (timeout is { } time)
            request.Headers.Add("Grpc-Timeout", $"{(long)time.TotalMilliseconds}m");
        using HttpResponseMessage response = await Http.SendAsync(request);
        return JsonNode.Parse(await response.Content.ReadAsStringAsync())!;
    }

    /// <summary>Calls the JSON gateway for something that has to succeed.</summary>
    public async Task<JsonNode> SucceedAsync(string path, string body = "{}")
    {
        JsonNode response = await CallAsync(path, body);
        Assert.True(response["code"] is null, $"{path}: {response}");
        return response;
    }

    public Task<JsonNode> PutAsync(string key, int valueBytes = 1) =>
        CallAsync("kv/put", $$"""{"key":"{{Base64(key)}}","value":"{{Base64(valueBytes == 1 ? "x" : Incompressible.Text(valueBytes))}}"}""");

    /// <summary>Its number for clients.</summary>
    public async Task<ulong> IdAsync() => ulong.Parse((string)(await SucceedAsync("maintenance/status"))["header"]!["member_id"]!, null);

    public static string Base64(string text) => Convert.ToBase64String(System.Text.Encoding.UTF8.GetBytes(text));
}
