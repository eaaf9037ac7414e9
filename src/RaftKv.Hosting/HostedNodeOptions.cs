using RaftKv.Node;

namespace RaftKv.Hosting;

/// <summary>The settings of <c>AddRaftNode</c>. They come from the configuration section <c>RaftNode</c>, and code can override them.</summary>
/// <remarks>They are written and validated like <see cref="RaftKvOptions"/>, and are then converted to <see cref="RaftNodeOptions"/>.</remarks>
public sealed class HostedNodeOptions : NodeOptionsBase
{
    internal const string SectionName = "RaftNode";

    /// <inheritdoc cref="RaftNodeOptions.ClusterId"/>
    /// <value>1 to 64 printable ASCII characters without spaces; default <c>raftnode</c>. No store of the application may have that name.</value>
    public string? ClusterId { get; set; } = "raftnode";

    /// <inheritdoc cref="RaftKvOptions.NodeId"/>
    public long NodeId { get; set; }

    /// <inheritdoc cref="RaftKvOptions.Members"/>
    /// <remarks>The list only bootstraps the cluster. Add later members at run time, with <see cref="RaftNode.Members"/>.</remarks>
    public string? Members { get; set; }

    /// <inheritdoc cref="RaftKvOptions.Listen"/>
    public string? Listen { get; set; }

    /// <inheritdoc cref="RaftKvOptions.AlsoListen"/>
    public string? AlsoListen { get; set; }

    /// <inheritdoc cref="RaftNodeOptions.JoinThrough"/>
    public string? JoinThrough { get; set; }

    /// <inheritdoc cref="RaftNodeOptions.Address"/>
    public string? Address { get; set; }

    /// <inheritdoc cref="RaftKvOptions.CertificateFile"/>
    public string? CertificateFile { get; set; }

    /// <inheritdoc cref="RaftKvOptions.CertificateKeyFile"/>
    public string? CertificateKeyFile { get; set; }

    /// <inheritdoc cref="RaftKvOptions.TrustedRootsFile"/>
    public string? TrustedRootsFile { get; set; }

    /// <summary>Whether the application keeps running if the node cannot be opened. Opening is then retried every second.</summary>
    /// <inheritdoc cref="RaftKvOptions.KeepsTrying"/>
    public bool KeepsTrying { get; set; }

    /// <inheritdoc cref="RaftKvOptions.InMemory"/>
    public bool InMemory { get; set; }

    /// <inheritdoc cref="RaftKvOptions.ParseErrors"/>
    internal List<string> ParseErrors { get; } = [];

    /// <inheritdoc cref="RaftKvOptions.EmptySettings"/>
    internal HashSet<string> EmptySettings { get; } = new(StringComparer.OrdinalIgnoreCase);
}
