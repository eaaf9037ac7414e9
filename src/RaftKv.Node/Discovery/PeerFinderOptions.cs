using RaftKv.Raft;

namespace RaftKv.Node.Discovery;

/// <summary>The configuration of a <see cref="PeerFinder"/>.</summary>
internal sealed class PeerFinderOptions
{
    public required NodeId Self { get; init; }

    /// <inheritdoc cref="PeerDiscoveryReport.ProcessRunId"/>
    public required long ProcessRunId { get; init; }

    /// <summary>The number of initial members.</summary>
    public required int InitialVoterCount { get; init; }

    public required bool MayBootstrap { get; init; }

    /// <inheritdoc cref="Workers.BootstrapObjectionMonitor.GetObjection"/>
    public Func<string?>? GetBootstrapObjection { get; init; }

    /// <summary>Null unless the node was restored, and has started as the sole voter.</summary>
    public RestoredMemberGuard? RestoredMemberGuard { get; init; }

    /// <summary>The number of entries in the setting <c>Peers</c>, or 0 if the application provides the addresses.</summary>
    public int ConfiguredPeerCount { get; init; }

    public string? Zone { get; init; }

    /// <inheritdoc cref="Driver.NodeDriverOptions.PodOrdinal"/>
    public int? PodOrdinal { get; init; }

    public required LogFormatRange SupportedFormats { get; init; }

    /// <summary>Whether a new cluster starts with the newest command format that all initial members support, instead of the oldest.</summary>
    public required bool BootstrapsWithNewestFormat { get; init; }

    /// <summary>The address that the node listens on, or empty if it listens on all interfaces.</summary>
    public string Address { get; init; } = "";

    /// <summary>Whether the user configured <see cref="Address"/> explicitly. Nothing overrides it then.</summary>
    public bool IsAddressConfigured { get; init; }

    /// <summary>The last report passed to <see cref="IPeerFinderHost.PersistProposalBinding"/> in any run, or null.</summary>
    public PeerDiscoveryReport? StoredProposalBinding { get; init; }
}
