using RaftKv.Raft;

namespace RaftKv.Node.Discovery;

/// <summary>What a <see cref="PeerFinder"/> needs to know of its node.</summary>
internal sealed class PeerFinderOptions
{
    public required NodeId Self { get; init; }

    /// <inheritdoc cref="PeerReport.Run"/>
    public required long Run { get; init; }

    /// <summary>How many found a cluster.</summary>
    public required int Voters { get; init; }

    public required bool MayFound { get; init; }

    public required LogFormatRange Formats { get; init; }

    /// <summary>Whether a cluster begins with the newest format of commands that all founders speak, and not with the oldest.</summary>
    public required bool ActivatesFormats { get; init; }

    /// <summary>Where the node listens; empty when that is on all addresses of its machine.</summary>
    public string Address { get; init; } = "";

    /// <summary>Whether <see cref="Address"/> is the setting of that name, which nothing overrides.</summary>
    public bool IsAddressConfigured { get; init; }

    /// <summary>What <see cref="IPeerPort.Bind"/> was last given, in any run; null when nothing.</summary>
    public PeerReport? Bound { get; init; }
}
