namespace RaftKv.Node.Driver.Serving;

/// <summary>The repair that a member must finish before it does anything else.</summary>
internal enum RepairKind : byte
{
    None,

    /// <summary>Damaged entries are restored from other members.</summary>
    Log,

    /// <summary>The state is replaced with another member's.</summary>
    State,

    /// <summary>A former witness gives up its log and its state.</summary>
    SetAside,
}
