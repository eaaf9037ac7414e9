using System.ComponentModel;
using System.Reflection;

namespace RaftKv.Tidy;

/// <summary>Plumbing that was released stays public, but editors do not offer it (docs/internals/architecture.md).</summary>
public sealed class PlumbingTests
{
    /// <summary>What applications need from these namespaces: inspecting a snapshot of etcd, and catching the package's exception.</summary>
    private static readonly HashSet<string> Offered = ["EtcdFileException", "EtcdSnapshotFile", "EtcdSnapshotStatus"];

    [Theory]
    [InlineData("RaftKv", "RaftKv.Diagnostics")]
    [InlineData("RaftKv", "RaftKv.Images")]
    [InlineData("RaftKv.Node", "RaftKv.Node.Driver")]
    [InlineData("RaftKv.Node", "RaftKv.Node.Persistence")]
    [InlineData("RaftKv.EtcdFiles", "RaftKv.EtcdFiles")]
    public void Public_infrastructure_types_are_hidden_from_IntelliSense(string assembly, string space)
    {
        Type[] types =
        [
            .. Assembly.Load(assembly).GetExportedTypes()
                .Where(type => !type.IsNested && type.FullName!.StartsWith($"{space}.", StringComparison.Ordinal) && !Offered.Contains(type.Name)),
        ];

        Assert.NotEmpty(types);
        Offenders.None(types.Where(type => type.GetCustomAttribute<EditorBrowsableAttribute>()?.State != EditorBrowsableState.Never)
            .Select(type => $"{type.FullName}: make it internal or, if it was released, mark it with EditorBrowsable(Never)"));
    }
}
