using System.Net.Http.Json;
using System.Text;
using System.Text.Json;

namespace RaftKv.Tests.Network;

/// <summary><c>raftkv serve</c> on a host of its own, on etcd's ports, known to the others by the host's name.</summary>
internal sealed class HostedServer(TestNetwork network, TestHost host, string[] command)
{
    private static readonly TimeSpan RequestTime = TimeSpan.FromSeconds(0.5);

    public static string Present { get; } = Path.Combine(AppContext.BaseDirectory, "RaftKv.Cli.dll");

    public TestHost Host => host;

    public HostProcess Process { get; } = host.Start(command[0], command[1..]);

    /// <summary>Starts members a, b and c, and waits until all serve.</summary>
    /// <param name="network">Where.</param>
    /// <param name="programs">Which program each of them is; default this build.</param>
    public static async Task<HostedServer[]> StartThreeAsync(TestNetwork network, params string[] programs)
    {
        string[] names = ["a", "b", "c"];
        string cluster = string.Join(',', names.Select(name => $"{name}=http://{name}:2380"));
        TestHost[] hosts = [.. names.Select(network.AddHost)];
        List<HostedServer> servers = [];
        // The first quorum includes the released program. Otherwise two members of this build could activate a format that the release lacks.
        foreach (TestHost[] together in hosts.Chunk(programs.Length == 1 ? 2 : 3))
        {
            foreach (TestHost host in together)
                servers.Add(Start(network, host, cluster, programs.ElementAtOrDefault(servers.Count) ?? Present));
            foreach (HostedServer server in servers.TakeLast(together.Length))
                await server.Process.ReportsAsync("ready to serve client requests");
        }
        return [.. servers];
    }

    /// <summary>Starts one; later flags count.</summary>
    public static HostedServer Start(TestNetwork network, TestHost host, string cluster, string program, params string[] flags) =>
        new(network, host, [.. Command(network, host, cluster, program), .. flags]);

    public static string[] Command(TestNetwork network, TestHost host, string cluster, string program) =>
    [
        "dotnet", program, "serve", $"--name={host.Name}", $"--data-dir={Path.Combine(network.Folder, host.Name)}", $"--initial-cluster={cluster}",
        "--listen-peer-urls=http://0.0.0.0:2380", $"--initial-advertise-peer-urls=http://{host.Name}:2380",
        "--listen-client-urls=http://0.0.0.0:2379", $"--advertise-client-urls=http://{host.Name}:2379",
    ];

    /// <summary>The leader, then the others.</summary>
    public static async Task<HostedServer[]> LeaderFirstAsync(HostedServer[] servers)
    {
        int at = 0;
        await Until.True(() => servers[++at % servers.Length].LeadsAsync(), "a member leads");
        return [.. servers.OrderBy(server => server != servers[at % servers.Length])];
    }

    public Task BecomeLeaderAsync(HostedServer[] servers) => Until.True(
        async () =>
        {
            TimeSpan time = TimeSpan.FromSeconds(2);
            HostedServer leader = (await LeaderFirstAsync(servers))[0];
            if (leader != this && await TryCallAsync("maintenance/status", new { }, time) is { } status)
            {
                string? id = status.GetProperty("header").GetProperty("member_id").GetString();
                await leader.TryCallAsync("maintenance/transfer-leadership", new { targetID = id }, time);
            }
            return leader == this;
        },
        $"{host.Name} leads");

    /// <summary>Waits until it takes a write.</summary>
    public Task ServesAsync() => Until.True(() => TryPutAsync("probe", [1], RequestTime), $"{host.Name} serves");

    public async Task<bool> TryPutAsync(string key, byte[] value, TimeSpan time) =>
        await TryCallAsync("kv/put", new { key = Encoding.UTF8.GetBytes(key), value }, time) is not null;

    /// <summary>Whether the member itself has a key.</summary>
    public async Task<bool> HasAsync(string key) =>
        await TryCallAsync(
            "kv/range", new { key = Encoding.UTF8.GetBytes(key), serializable = true, count_only = true }, Until.WaitLimit) is { } found
        && found.TryGetProperty("count", out _);

    /// <summary>Calls the JSON gateway; null when that fails or takes too long.</summary>
    public async Task<JsonElement?> TryCallAsync(string path, object request, TimeSpan time)
    {
        using CancellationTokenSource deadline = new(time);
        try
        {
            using HttpResponseMessage response = await network.Http.PostAsJsonAsync($"http://{host.Name}:2379/v3/{path}", request, deadline.Token);
            return response.IsSuccessStatusCode ? await response.Content.ReadFromJsonAsync<JsonElement>(deadline.Token) : null;
        }
        catch (Exception e) when (e is HttpRequestException or OperationCanceledException)
        {
            return null;
        }
    }

    private async Task<bool> LeadsAsync() =>
        await TryCallAsync("maintenance/status", new { }, Until.WaitLimit) is { } status && status.TryGetProperty("leader", out JsonElement leader)
        && leader.GetString() == status.GetProperty("header").GetProperty("member_id").GetString();
}
