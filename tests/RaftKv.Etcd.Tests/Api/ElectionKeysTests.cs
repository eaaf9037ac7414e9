using System.Net.Http.Json;
using System.Text.Json.Nodes;

namespace RaftKv.Etcd.Tests;

/// <summary>The Lock and Election services among keys that are data.</summary>
public sealed class ElectionKeysTests
{
    private static readonly byte[] Name = "invoices"u8.ToArray();

    [Fact]
    public async Task Ordinary_keys_under_a_lock_or_election_name_are_not_treated_as_contenders()
    {
        await using TestServer server = await TestServer.StartAsync();
        using HttpClient client = new() { BaseAddress = new Uri($"{server.Url}/v3/") };
        await QueryAsync(client, "kv/put", new { key = "invoices/last"u8.ToArray() });

        JsonNode held = await QueryAsync(client, "lock/lock", new { name = Name });
        await QueryAsync(client, "kv/put", new { key = "invoices/2024"u8.ToArray() });
        Task<JsonNode> campaign = QueryAsync(client, "election/campaign", new { name = Name, value = Name });
        JsonNode leader = await QueryAsync(client, "election/leader", new { name = Name });
        Assert.Equal((string?)held["key"], (string?)leader["kv"]!["key"]);
        Assert.False(campaign.IsCompleted);

        await QueryAsync(client, "lock/unlock", new { key = (string?)held["key"] });
        await campaign;
        leader = await QueryAsync(client, "election/leader", new { name = Name });
        Assert.Equal(Convert.ToBase64String(Name), (string?)leader["kv"]!["value"]);
    }

    private static async Task<JsonNode> QueryAsync(HttpClient client, string call, object request)
    {
        using HttpResponseMessage response = await client.PostAsJsonAsync(call, request);
        return (await response.EnsureSuccessStatusCode().Content.ReadFromJsonAsync<JsonNode>())!;
    }
}
