using RaftKv.Etcd.Tests.Support;
using RaftKv.Node.Tests.Support;
using RaftKv.Tests.Network;
using YamlDotNet.RepresentationModel;

namespace RaftKv.Etcd.Tests.Deployment;

/// <summary>Kubernetes takes the chart, and members that are started as its pods would be do what its page says.</summary>
public sealed class ChartTests
{
    private static readonly string Server = Path.Combine(AppContext.BaseDirectory, "RaftKv.Cli.dll");

    [Fact]
    public async Task An_API_server_admits_the_manifests_where_pods_are_restricted()
    {
        string[] manifests =
        [
            await Chart.RenderAsync("replicas=3"),
            await Chart.RenderAsync($"replicas=5,storage.className=fast,{Chart.Tls}"),
            await File.ReadAllTextAsync(Chart.PathOf("orders.yaml")),
        ];
        await using ControlPlane cluster = await ControlPlane.StartAsync();
        await cluster.KubectlAsync("create namespace prod");
        await cluster.KubectlAsync("label namespace prod pod-security.kubernetes.io/warn=restricted");

        foreach (string manifest in manifests)
            await cluster.KubectlAsync("apply -n prod --dry-run=server --validate=strict --warnings-as-errors -f -", manifest);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Members_with_the_rendered_arguments_form_a_cluster_and_take_a_fourth(bool hasTls)
    {
        string tls = hasTls ? $",{Chart.Tls}" : "";
        string scheme = hasTls ? "https" : "http";
        string etcdctl = Programs.Require("etcdctl");
        YamlNode founder = await Chart.ContainerAsync($"replicas=3{tls}");
        using TestNetwork network = TestNetwork.Create();
        using CertificateFolder certificates = new();
        certificates.Issue("tls", $"*.{Chart.Domain}");
        TestHost[] pods = [.. Enumerable.Range(0, 4).Select(number => network.AddHost($"shop-{number}.{Chart.Domain}"))];

        Start(0, founder);
        await ProbeAsync(0, founder, "livenessProbe");
        Start(1, founder);
        Start(2, founder);
        for (int number = 0; number < 3; number++)
            await ProbeAsync(number, founder, "readinessProbe");
        await AskAsync(0, "put", "greeting", "hello");

        await AskAsync(0, "member", "add", "shop-3", $"--peer-urls={scheme}://{pods[3].Name}:2380");
        Start(3, await Chart.ContainerAsync($"replicas=4,clusterState=existing{tls}"));
        await ProbeAsync(3, founder, "readinessProbe");
        Assert.Contains("hello", await AskAsync(3, "get", "greeting"), StringComparison.Ordinal);

        // Only the paths of volumes are others than in a pod.
        void Start(int number, YamlNode container) => pods[number].Start("dotnet", [Server, .. ((YamlSequenceNode)container["args"]).Select(
            argument => argument.ToString().Replace("$(POD_NAME)", $"shop-{number}", StringComparison.Ordinal)
                .Replace("/var/lib/raftkv", Path.Combine(network.Folder, $"volume-{number}"), StringComparison.Ordinal)
                .Replace("/etc/raftkv/client", certificates.Path, StringComparison.Ordinal)
                .Replace("/etc/raftkv/peer", certificates.Path, StringComparison.Ordinal))]);

        Task ProbeAsync(int number, YamlNode container, string probe)
        {
            YamlNode get = container[probe]["httpGet"];
            YamlNode port = ((YamlSequenceNode)container["ports"]).Single(one => one["name"].Equals(get["port"]))["containerPort"];
            return Until.True(() => AnswersAsync(network, new Uri($"http://{pods[number].Name}:{port}{get["path"]}")), $"{probe} of pod {number}");
        }

        async Task<string> AskAsync(int number, params string[] words)
        {
            string[] files = hasTls
                ? [$"--cacert={certificates["ca.crt"]}", $"--cert={certificates["tls.crt"]}", $"--key={certificates["tls.key"]}"]
                : [];
            HostProcess asked = pods[number].Start(
                etcdctl, [$"--endpoints={scheme}://{pods[number].Name}:2379", "--command-timeout=60s", "--dial-timeout=60s", .. files, .. words]);
            Assert.True(await asked.Ended == 0, asked.Log);
            return asked.Log;
        }
    }

    private static async Task<bool> AnswersAsync(TestNetwork network, Uri address)
    {
        try
        {
            using HttpResponseMessage response = await network.Http.GetAsync(address);
            return response.IsSuccessStatusCode;
        }
        catch (HttpRequestException)
        {
            return false;
        }
    }
}
