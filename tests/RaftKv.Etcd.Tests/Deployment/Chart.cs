using System.Diagnostics;
using RaftKv.Etcd.Tests.Support;
using YamlDotNet.RepresentationModel;

namespace RaftKv.Etcd.Tests.Deployment;

/// <summary>The Helm chart of samples/Deployment, as the release <c>shop</c> in the namespace <c>prod</c>.</summary>
internal static class Chart
{
    /// <summary>Where the names of its pods end.</summary>
    public const string Domain = "shop-peers.prod.svc";

    /// <summary>Turns TLS on for clients and members.</summary>
    public const string Tls = "tls.clientSecret=clients,tls.peerSecret=peers";

    /// <summary>The path of a file of samples/Deployment.</summary>
    public static string PathOf(string file) => Path.Combine(AppContext.BaseDirectory, "Deployment", file);

    /// <summary>Runs <c>helm template</c>.</summary>
    /// <param name="values">What <c>--set</c> takes.</param>
    public static Task<(int ExitCode, string Output)> TryRenderAsync(string values) => Programs.RunAsync(
        new ProcessStartInfo(ControlPlane.Find("helm")), ["template", "shop", PathOf("chart"), "--namespace=prod", $"--set={values}"]);

    /// <summary>Its manifests, with open ports unless the values turn TLS on.</summary>
    public static async Task<string> RenderAsync(string values)
    {
        (int exitCode, string output) = await TryRenderAsync($"allowAnonymousClients=true,allowUnauthenticatedMembers=true,{values}");
        Assert.True(exitCode == 0, output);
        return output;
    }

    /// <summary>Its manifests of one kind.</summary>
    public static async Task<YamlNode[]> ManifestsAsync(string values, string kind)
    {
        YamlStream manifests = [];
        manifests.Load(new StringReader(await RenderAsync(values)));
        return [.. manifests.Select(manifest => manifest.RootNode).Where(root => root["kind"].ToString() == kind)];
    }

    /// <summary>The specification of its pods.</summary>
    public static async Task<YamlNode> PodAsync(string values) => (await ManifestsAsync(values, "StatefulSet")).Single()["spec"]["template"]["spec"];

    /// <summary>The container of its pods.</summary>
    public static async Task<YamlNode> ContainerAsync(string values) => (await PodAsync(values))["containers"][0];
}
