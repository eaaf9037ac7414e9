using System.Text.Json.Nodes;

namespace RaftKv.WebConsole.Tests;

/// <summary>Checks the partitions of samples/Orders.</summary>
internal static class ShopTracking
{
    /// <summary>Waits until the replicas share the partitions evenly, and each order has had exactly one notice.</summary>
    public static async Task RequireAsync(HttpClient client, int port, int replicas, int sold)
    {
        await Until.True(
            async () => JsonNode.Parse(await GetAsync("raftkv/api/partitions"))!["sets"]!.AsArray() is [{ } set] && (int)set["unowned"]! == 0
                && set["replicas"]!.AsArray().Select(static replica => (int)replica!["owned"]!).ToArray() is var shares
                && shares.Length == replicas && shares.Max() - shares.Min() <= 1,
            "the partitions are balanced");
        int notices = 0;
        await Until.True(async () => (notices = (int)JsonNode.Parse(await GetAsync("notices"))!) >= sold, "every parcel has its notice");
        Assert.Equal(sold, notices);

        Task<string> GetAsync(string path) => client.GetStringAsync(new Uri($"http://127.0.0.1:{port}/{path}"));
    }
}
