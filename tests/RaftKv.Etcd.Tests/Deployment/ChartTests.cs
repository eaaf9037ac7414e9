using RaftKv.Etcd.Tests.Support;
using RaftKv.Tests.Network;
using YamlDotNet.RepresentationModel;

namespace RaftKv.Etcd.Tests.Deployment;

/// <summary>Kubernetes takes the chart, and members that are started as its pods would be do what its page says.</summary>
public sealed class ChartTests
{
    private static readonly string Server = Path.Combine(AppContext.BaseDirectory, "RaftKv.Cli.dll");

    [Fact, External, Slow]
    public async Task Kubernetes_accepts_the_manifests_under_the_restricted_pod_security_level()
    {
        string[] manifests =
        [
            await Chart.RenderAsync("replicas=3"),
            await Chart.RenderAsync($"replicas=5,storage.className=fast,backup.existingClaim=saved,{Chart.Tls}"),
            await File.ReadAllTextAsync(Chart.PathOf("orders.yaml")),
        ];
        await using ControlPlane cluster = await ControlPlane.StartAsync();
        await cluster.KubectlAsync("create namespace prod");
        await cluster.KubectlAsync("label namespace prod pod-security.kubernetes.io/warn=restricted");

        foreach (string manifest in manifests)
            await cluster.KubectlAsync("apply -n prod --dry-run=server --validate=strict --warnings-as-errors -f -", manifest);
    }

    [Theory, External]
    [InlineData("replicas=3", "allowAnonymousClients")]
    [InlineData("tls.peerSecret=peers,allowAnonymousClients=no", "allowAnonymousClients")]
    [InlineData("tls.clientSecret=clients", "allowUnauthenticatedMembers")]
    [InlineData("allowAnonymousClients=true,tls.peerSecret=", "allowUnauthenticatedMembers")]
    [InlineData("allowAnonymousClients=true,tls.peerSecret=peers", null)]
    [InlineData(Chart.Tls, null)]
    public async Task Each_port_needs_certificates_or_the_value_that_names_the_risk(string values, string? missingValue)
    {
        (int exitCode, string output) = await Chart.TryRenderAsync(values);

        Assert.Equal(missingValue is null ? 0 : 1, exitCode);
        Assert.Contains(missingValue ?? "StatefulSet", output, StringComparison.Ordinal);
    }

    [Fact, External]
    public async Task Backups_go_to_a_mounted_claim_and_other_volumes_can_be_added()
    {
        YamlNode pod = await Chart.PodAsync(
            "backup.existingClaim=saved,extraVolumes[0].name=old,extraVolumes[0].nfs.path=/old,extraVolumeMounts[0].name=old,"
            + $"extraVolumeMounts[0].mountPath=/old,{Chart.Tls}");
        YamlNode[] volumes = [.. (YamlSequenceNode)pod["volumes"]];
        Dictionary<string, string> mounts = ((YamlSequenceNode)pod["containers"][0]["volumeMounts"])
            .ToDictionary(mount => $"{mount["name"]}", mount => $"{mount["mountPath"]}");

        Assert.Equal(["backup", "old", "client-tls", "peer-tls"], volumes.Select(volume => $"{volume["name"]}"));
        Assert.Equal("saved", $"{volumes[0]["persistentVolumeClaim"]["claimName"]}");
        Assert.Contains($"--backup-folder={mounts["backup"]}", Arguments(pod["containers"][0]));
        Assert.Equal("/old", mounts["old"]);
    }

    [Fact, External]
    public async Task Extra_arguments_keep_automatic_compaction_and_can_override_it()
    {
        Assert.Contains("--auto-compaction-retention=1h", Arguments(await Chart.ContainerAsync("extraArgs={--log-level=warn}")));
        Assert.Equal("--auto-compaction-retention=5m", Arguments(await Chart.ContainerAsync("extraArgs={--auto-compaction-retention=5m}"))[^1]);
    }

    [Fact, External]
    public async Task The_service_monitor_selects_the_metrics_service_with_the_job_label_that_the_alerts_use()
    {
        YamlNode monitor = Assert.Single(await Chart.ManifestsAsync("serviceMonitor.enabled=true", "ServiceMonitor"))["spec"];
        YamlMappingNode wanted = (YamlMappingNode)monitor["selector"]["matchLabels"];

        YamlNode service = Assert.Single(
            await Chart.ManifestsAsync("replicas=3", "Service"),
            one => wanted.All(label => one["metadata"]["labels"][label.Key].Equals(label.Value)));

        Assert.Contains((YamlSequenceNode)service["spec"]["ports"], port => port["name"].Equals(monitor["endpoints"][0]["port"]));
        Assert.Equal("raftkv-shop", $"{service["metadata"]["labels"][monitor["jobLabel"]]}");
    }

    [Theory, External, Slow]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Members_with_the_rendered_arguments_form_a_cluster_and_add_a_fourth_member(bool hasTls)
    {
        string tls = hasTls ? $",{Chart.Tls}" : "";
        string scheme = hasTls ? "https" : "http";
        string etcdctl = Programs.Require("etcdctl");
        YamlNode initialMember = await Chart.ContainerAsync($"replicas=3{tls}");
        using TestNetwork network = TestNetwork.Create();
        using CertificateFolder certificates = new();
        certificates.Issue("tls", $"*.{Chart.Domain}");
        TestHost[] pods = [.. Enumerable.Range(0, 4).Select(number => network.AddHost($"shop-{number}.{Chart.Domain}"))];

        Start(0, initialMember);
        await ProbeAsync(0, initialMember, "livenessProbe");
        Start(1, initialMember);
        Start(2, initialMember);
        for (int number = 0; number < 3; number++)
            await ProbeAsync(number, initialMember, "readinessProbe");
        await QueryAsync(0, "put", "greeting", "hello");

        await QueryAsync(0, "member", "add", "shop-3", $"--peer-urls={scheme}://{pods[3].Name}:2380");
        Start(3, await Chart.ContainerAsync($"replicas=4,clusterState=existing{tls}"));
        await ProbeAsync(3, initialMember, "readinessProbe");
        Assert.Contains("hello", await QueryAsync(3, "get", "greeting"), StringComparison.Ordinal);

        // Only the paths of volumes are others than in a pod.
        void Start(int number, YamlNode container) => pods[number].Start(
            "dotnet",
            [
                Server,
                .. ((YamlSequenceNode)container["args"]).Select(
                    argument => argument.ToString().Replace("$(POD_NAME)", $"shop-{number}", StringComparison.Ordinal)
                        .Replace("/var/lib/raftkv", Path.Combine(network.Folder, $"volume-{number}"), StringComparison.Ordinal)
                        .Replace("/etc/raftkv/client", certificates.Path, StringComparison.Ordinal)
                        .Replace("/etc/raftkv/peer", certificates.Path, StringComparison.Ordinal)),
            ]);

        Task ProbeAsync(int number, YamlNode container, string probe)
        {
            YamlNode get = container[probe]["httpGet"];
            YamlNode port = ((YamlSequenceNode)container["ports"]).Single(one => one["name"].Equals(get["port"]))["containerPort"];
            return Until.True(() => RespondsAsync(network, new Uri($"http://{pods[number].Name}:{port}{get["path"]}")), $"{probe} of pod {number}");
        }

        async Task<string> QueryAsync(int number, params string[] words)
        {
            string[] files = hasTls
                ? [$"--cacert={certificates["ca.crt"]}", $"--cert={certificates["tls.crt"]}", $"--key={certificates["tls.key"]}"]
                : [];
            HostProcess requested = pods[number].Start(
                etcdctl, [$"--endpoints={scheme}://{pods[number].Name}:2379", "--command-timeout=60s", "--dial-timeout=60s", .. files, .. words]);
            Assert.True(await requested.Ended == 0, requested.Log);
            return requested.Log;
        }
    }

    private static string[] Arguments(YamlNode container) => [.. ((YamlSequenceNode)container["args"]).Select(argument => $"{argument}")];

    private static async Task<bool> RespondsAsync(TestNetwork network, Uri address)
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
