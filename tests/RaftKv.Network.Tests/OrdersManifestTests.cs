using System.Diagnostics;
using System.Net;
using System.Net.Http.Json;
using YamlDotNet.RepresentationModel;

namespace RaftKv.Tests.Network;

/// <summary>Replicas that are started as samples/Deployment/orders.yaml starts its pods.</summary>
[Long]
public sealed class OrdersManifestTests
{
    [Fact, Slow]
    public async Task The_manifest_pods_pass_their_probes_serve_the_shop_and_keep_the_console_local()
    {
        using TestNetwork network = TestNetwork.Create();
        YamlNode set = Read("orders.yaml", "StatefulSet");
        YamlNode container = set["spec"]["template"]["spec"]["containers"][0];
        TestHost[] pods = [.. Enumerable.Range(0, 3).Select(number => network.AddHost($"orders-{number}"))];
        network.SetName(set["spec"]["serviceName"].ToString(), pods.Select(pod => pod.Address));

        Start(network, pods[0], container);
        await ProbeAsync(pods[0], "livenessProbe");
        Assert.Equal(HttpStatusCode.ServiceUnavailable, await QueryAsync(network, new(HttpMethod.Get, Probe(pods[0], "readinessProbe"))));
        Start(network, pods[1], container);
        Start(network, pods[2], container);
        foreach (TestHost pod in pods)
            await ProbeAsync(pod, "readinessProbe");

        Uri shop = Probe(pods[1], "startupProbe");
        await Until.True(
            async () => await QueryAsync(network, new(HttpMethod.Post, new Uri(shop, "/orders"))
            {
                Content = JsonContent.Create(new { id = "first", item = "tea", quantity = 1 }),
            }) == HttpStatusCode.OK,
            "an order is taken");
        foreach (string path in (string[])["/raftkv/", "/raftkv/api/status", "/metrics"])
        {
            HttpRequestMessage asLocal = new(HttpMethod.Get, new Uri(shop, path)) { Headers = { Host = "localhost" } };
            Assert.Equal(HttpStatusCode.NotFound, await QueryAsync(network, asLocal));
        }

        Uri Probe(TestHost pod, string probe)
        {
            YamlNode get = container[probe]["httpGet"];
            YamlNode port = ((YamlSequenceNode)container["ports"]).Single(one => one["name"].Equals(get["port"]))["containerPort"];
            return new Uri($"http://{pod.Name}:{port}{get["path"]}");
        }

        Task ProbeAsync(TestHost pod, string probe) =>
            Until.True(async () => await QueryAsync(network, new(HttpMethod.Get, Probe(pod, probe))) == HttpStatusCode.OK, $"{probe} of {pod.Name}");
    }

    [Fact]
    public void The_Deployment_and_the_StatefulSet_have_the_same_pods_and_a_long_enough_grace_period()
    {
        YamlNode set = Read("orders.yaml", "StatefulSet")["spec"];
        YamlNode deployment = Read("orders-without-volumes.yaml", "Deployment")["spec"];
        TimeSpan needed = new Microsoft.Extensions.Hosting.HostOptions().ShutdownTimeout + new KeyValueStoreOptions().StopTimeout;

        Assert.Equal($"{set["template"]["spec"]["containers"]}", $"{deployment["template"]["spec"]["containers"]}");
        Assert.Equal("0", $"{deployment["strategy"]["rollingUpdate"]["maxUnavailable"]}");
        Assert.All(
            [set, deployment],
            spec => Assert.True(
                int.TryParse($"{spec["template"]["spec"]["terminationGracePeriodSeconds"]}", out int seconds) && seconds > needed.TotalSeconds));
    }

    private static YamlNode Read(string file, string kind)
    {
        YamlStream manifests = [];
        manifests.Load(new StringReader(File.ReadAllText(Path.Combine(AppContext.BaseDirectory, file))));
        return manifests.Select(manifest => manifest.RootNode).Single(root => root["kind"].ToString() == kind);
    }

    // Only the volume's path and the secret differ from a pod's. The pod has no zone label, so that variable is empty.
    private static void Start(TestNetwork network, TestHost pod, YamlNode container)
    {
        ProcessStartInfo start = new("dotnet", [Path.Combine(AppContext.BaseDirectory, "Orders.dll")]);
        foreach (YamlMappingNode variable in ((YamlSequenceNode)container["env"]).Cast<YamlMappingNode>())
        {
            start.Environment[variable["name"].ToString()] = variable.Children.TryGetValue("value", out YamlNode? value)
                ? value.ToString().Replace("/data", Path.Combine(network.Folder, pod.Name), StringComparison.Ordinal)
                : ((YamlMappingNode)variable["valueFrom"]).Children.ContainsKey("secretKeyRef") ? "the secret of the shop's replicas" : "";
        }
        pod.Start(start);
    }

    private static async Task<HttpStatusCode?> QueryAsync(TestNetwork network, HttpRequestMessage request)
    {
        try
        {
            using HttpResponseMessage response = await network.Http.SendAsync(request);
            return response.StatusCode;
        }
        catch (HttpRequestException)
        {
            return null;
        }
        finally
        {
            request.Dispose();
        }
    }
}
