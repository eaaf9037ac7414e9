using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>What an erasure needs from a driver.</summary>
internal sealed class DriverErasureOptions
{
    /// <summary>The last entry that an erasure needs released. Entries up to it are not kept for lagging members.</summary>
    public Func<LogIndex>? GetErasureReleaseIndex { get; init; }

    /// <summary>Null if the driver erases nothing on a witness.</summary>
    public IWitnessDataEraser? WitnessEraser { get; init; }

    /// <inheritdoc cref="IStoreErasure.CreateMemberRemovalCommand"/>
    public Func<NodeId, string?, int, byte[]?>? CreateMemberRemovalCommand { get; init; }
}
