namespace RaftKv.Node.Driver;

/// <summary>How a driver learns whether the state machine's state is complete and undamaged.</summary>
internal sealed class DriverIntegrityOptions
{
    /// <summary>Null if the driver does not check for a split brain.</summary>
    public ISplitBrainRecords? SplitBrain { get; init; }

    /// <summary>Null if the driver does not look for missing commands.</summary>
    public Persistence.DataGapTracker? DataGap { get; init; }

    /// <summary>Runs <see cref="Persistence.EntryRepair.SetAside"/> after the log's earlier work, and responds as a repair does.</summary>
    public Action? SetLogAndStateAside { get; init; }

    /// <inheritdoc cref="IStoreIntegrity.NextSliceStart"/>
    public ReadOnlyMemory<byte> FirstSliceStart { get; init; }

    /// <inheritdoc cref="IStoreIntegrity.DetectedCorruption"/>
    public Func<Storage.StorageCorruptException?>? GetStateDamage { get; init; }

    /// <summary>Whether <see cref="GetStateDamage"/> has failed a batch, so that nothing is applied until the state is replaced.</summary>
    public Func<bool>? IsApplyHalted { get; init; }

    /// <inheritdoc cref="IStoreRestoreGate.PartialRestoreReason"/>
    public Func<string?>? GetPartialRestoreReason { get; init; }

    /// <summary>Returns why a member with an empty directory could not get the whole state now, or null if it could.</summary>
    public Func<string?>? RefuseEmptyMember { get; init; }
}
