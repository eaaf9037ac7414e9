namespace RaftKv.Node.Discovery;

/// <summary>How the sender of a <see cref="PeerReport"/> found its receiver. Release 4ad1ca47 does not send it.</summary>
/// <param name="IsDiscovered">Whether the sender's own discovery leads to the receiver.</param>
internal sealed record ProbeRoute(bool IsDiscovered)
{
    /// <summary>Whether the sender's discovery does not return the sender itself, so that no other replica's discovery can be expected to.</summary>
    public bool IsUnlisted { get; init; }

    /// <summary>In a request, the address that was dialed.</summary>
    public string Dialed { get; init; } = "";

    /// <summary>In a request, the process that responds at <see cref="Dialed"/> but not at the address that it advertises; else 0.</summary>
    public long TranslatedRun { get; init; }
}
