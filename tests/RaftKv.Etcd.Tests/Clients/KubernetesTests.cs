using System.Text.Json;
using RaftKv.Etcd.Tests.Support;

namespace RaftKv.Etcd.Tests;

/// <summary>The largest user of etcd: Kubernetes' own programs, and kubectl as people use it.</summary>
public sealed class KubernetesTests
{
    private const int Many = 250;

    private const string Definition = """
        apiVersion: apiextensions.k8s.io/v1
        kind: CustomResourceDefinition
        metadata: { name: crates.example.com }
        spec:
          group: example.com
          scope: Namespaced
          names: { plural: crates, kind: Crate }
          versions:
          - { name: v1, served: true, storage: true, schema: { openAPIV3Schema: { type: object, x-kubernetes-preserve-unknown-fields: true } } }
        """;

    private const string Crate = """
        apiVersion: example.com/v1
        kind: Crate
        metadata: { name: apples, namespace: shop }
        weight: 12
        """;

    [Fact, External, Slow]
    public async Task A_Kubernetes_control_plane_runs_on_the_server_and_continues_after_the_server_is_killed()
    {
        await using ControlPlane cluster = await ControlPlane.StartAsync();
        await cluster.KubectlAsync("create namespace shop");
        Task<string> secrets = cluster.WatchAsync("get secrets -n shop --watch -o name", lines: 2);
        Task<string> events = cluster.WatchAsync("get events -n shop --watch -o name", lines: 1);
        await cluster.KubectlAsync("create secret generic before -n shop");
        await cluster.KubectlAsync("create deployment web -n shop --image=web --replicas=3");
        await cluster.KubectlAsync("wait deployment/web -n shop --for=jsonpath={.status.replicas}=3 --timeout=3m");
        Assert.StartsWith("event/", await events, StringComparison.Ordinal);
        await cluster.KubectlAsync("apply --server-side -f -", Definition);
        await cluster.KubectlAsync("wait crd/crates.example.com --for=condition=established --timeout=3m");
        await cluster.KubectlAsync("apply --server-side -f -", Crate);
        await cluster.KubectlAsync("create -f -", ConfigMaps());

        await cluster.Server.KillAsync();
        await cluster.Server.RestartAsync();
        // The API has a connection for each kind of object, and each takes its time to come back. What failed meanwhile may have been done.
        await cluster.UntilAsync("create secret generic after -n shop", output => output.Contains("secret/after created", StringComparison.Ordinal)
            || output.Contains("already exists", StringComparison.Ordinal));
        Assert.Equal("secret/before\nsecret/after\n", await secrets);
        string all = string.Concat(Enumerable.Range(0, Many).Select(number => $"configmap/{Name(number)}\n"));
        await cluster.UntilAsync("get configmaps -n shop -l many=yes --chunk-size=40 -o name", output => output == all);
        await cluster.UntilAsync("get crate apples -n shop -o jsonpath={.weight}", output => output == "12");
        // Events end with their leases.
        await cluster.UntilAsync("get events -n shop -o name", output => output.Length == 0);
        await cluster.UntilAsync("delete namespace shop --timeout=3m", output => output.Contains("NotFound", StringComparison.Ordinal));
    }

    private static string Name(int number) => $"many-{number:000}";

    private static string ConfigMaps() => JsonSerializer.Serialize(new
    {
        apiVersion = "v1",
        kind = "List",
        items = Enumerable.Range(0, Many).Select(number => new
        {
            apiVersion = "v1",
            kind = "ConfigMap",
            metadata = new { name = Name(number), @namespace = "shop", labels = new { many = "yes" } },
            data = new { text = new string('x', 1000) },
        }),
    });
}
