namespace RaftKv.Testing.Network;

/// <summary>A fault of one of the two connections from a member to another.</summary>
internal enum ConnectionFault
{
    None,

    /// <summary>Everything is lost.</summary>
    Broken,

    /// <summary>Everything is held back until the network heals.</summary>
    Stalled,
}
