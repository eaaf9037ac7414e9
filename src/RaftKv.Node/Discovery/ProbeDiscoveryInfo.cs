namespace RaftKv.Node.Discovery;

/// <summary>How the sender of a <see cref="PeerDiscoveryReport"/> found its receiver. A stored report does not have it.</summary>
/// <param name="IsDiscovered">Whether the sender's own discovery leads to the receiver.</param>
internal sealed record ProbeDiscoveryInfo(bool IsDiscovered)
{
    /// <summary>Whether the sender is missing from its own discovery results. Other replicas cannot be expected to discover it either.</summary>
    public bool IsSenderMissingFromLookup { get; init; }

    /// <summary>In a request, the address that was dialed.</summary>
    public string DialedAddress { get; init; } = "";

    /// <summary>
    /// In a request, the run number of the process that responds at <see cref="DialedAddress"/> but not at its advertised address; otherwise 0.
    /// </summary>
    public long RunIdBehindNat { get; init; }
}
