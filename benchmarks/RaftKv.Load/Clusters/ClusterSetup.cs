namespace RaftKv.Load.Clusters;

/// <summary>What a cluster of servers is started with, beyond the defaults of its program.</summary>
internal sealed record ClusterSetup
{
    public int Members { get; init; } = 3;

    /// <summary>TLS to clients, mutual TLS between members, and calls as a user with a role that is not root.</summary>
    public bool IsSecured { get; init; }

    /// <summary>Mutual TLS between members, even if clients have none.</summary>
    public bool HasPeerTls { get => field || IsSecured; init; }

    /// <summary>What is done before a member first starts, with its name, its data directory and its peer URL.</summary>
    public Action<string, string, string>? Prepare { get; init; }

    /// <summary>The relays through which the members reach each other, or null for direct connections.</summary>
    public DelayedLinks? Links { get; init; }

    /// <summary>Further flags of each member.</summary>
    public IReadOnlyList<string> Flags { get; init; } = [];

    /// <summary>Further variables of each member's environment.</summary>
    public IReadOnlyDictionary<string, string> Environment { get; init; } = new Dictionary<string, string>();
}
