using System.Net;
using System.Net.Http.Json;

namespace RaftKv.Tests.Network;

/// <summary>Replicas of samples/Orders with nothing but a name that has many addresses, and a secret.</summary>
[Long]
public sealed class PeersByNameTests
{
    private const string Name = "orders.shop.svc";

    [Theory, Slow]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Replicas_bootstrap_through_a_DNS_name_and_keep_their_cluster_when_all_addresses_change(bool isIPv6)
    {
        using TestNetwork network = TestNetwork.Create();
        TestHost[] hosts = [network.AddHost("a"), network.AddHost("b"), network.AddHost("c")];
        void Publish() => network.SetName(Name, hosts.Select(host => isIPv6 ? host.AddressV6 : host.Address));
        foreach (TestHost host in hosts)
            Start(network, host);
        Publish();
        await OrderAsync(network, hosts[0], "before");

        foreach (TestHost host in hosts)
            host.Move();
        Publish();

        await OrderAsync(network, hosts[1], "after");
        await ShowsAsync(network, hosts[2], "/shop", "\"before\"", "\"after\"");
        await ShowsAsync(
            network, hosts[2], "/raftkv/api/status", [.. hosts.Select(host => $"{new IPEndPoint(isIPv6 ? host.AddressV6 : host.Address, 7001)}")]);
    }

    private static void Start(TestNetwork network, TestHost host) => host.Start(
        "dotnet",
        Path.Combine(AppContext.BaseDirectory, "Orders.dll"),
        $"--RaftKv:Peers={Name}:7001",
        "--RaftKv:SharedSecret=the secret of the shop's replicas",
        $"--RaftKv:DataDirectory={Path.Combine(network.Folder, host.Name)}",
        "--Logging:LogLevel:RaftKv=Information",
        "--Port=5000",
        "--Kestrel:Endpoints:Test:Url=http://0.0.0.0:8080");

    private static Task OrderAsync(TestNetwork network, TestHost host, string id) => Until.True(
        async () => await QueryAsync(network, host, "/orders", JsonContent.Create(new { id, item = "tea", quantity = 1 })) is not null,
        $"{host.Name} takes an order");

    private static Task ShowsAsync(TestNetwork network, TestHost host, string path, params string[] parts) => Until.True(
        async () => await QueryAsync(network, host, path, null) is { } shown && parts.All(part => shown.Contains(part, StringComparison.Ordinal)),
        $"{path} shows {string.Join(", ", parts)}");

    private static async Task<string?> QueryAsync(TestNetwork network, TestHost host, string path, HttpContent? body)
    {
        using HttpRequestMessage request = new(body is null ? HttpMethod.Get : HttpMethod.Post, $"http://{host.Name}:8080{path}") { Content = body };
        request.Headers.Host = "localhost";
        try
        {
            using HttpResponseMessage response = await network.Http.SendAsync(request);
            return response.IsSuccessStatusCode ? await response.Content.ReadAsStringAsync() : null;
        }
        catch (HttpRequestException)
        {
            return null;
        }
    }
}
