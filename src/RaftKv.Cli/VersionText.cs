using System.Reflection;
using System.Runtime.InteropServices;
using RaftKv.Etcd;

namespace RaftKv.Cli;

/// <summary>What <c>--version</c> prints: four lines, of which scripts read the first.</summary>
internal static class VersionText
{
    public static string ProductVersion { get; } =
        typeof(VersionText).Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()?.InformationalVersion ?? "0";

    /// <param name="etcdVersion">The etcd version to report, or null for the default.</param>
    public static string Format(string? etcdVersion) => $"""
        etcd Version: {(string.IsNullOrEmpty(etcdVersion) ? EtcdApiOptions.EtcdVersion : etcdVersion)}
        RaftKv Version: {ProductVersion}
        .NET Version: {Environment.Version}
        OS/Arch: {OperatingSystemName}/{RuntimeInformation.ProcessArchitecture.ToString().ToLowerInvariant()}

        """;

    private static string OperatingSystemName =>
        OperatingSystem.IsWindows() ? "windows" : OperatingSystem.IsMacOS() ? "darwin" : "linux";
}
