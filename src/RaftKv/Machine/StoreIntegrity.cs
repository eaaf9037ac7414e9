using RaftKv.Node;
using RaftKv.Storage;

namespace RaftKv.Machine;

/// <inheritdoc cref="IStoreIntegrity"/>
internal sealed class StoreIntegrity(StoreFileOwner file) : IStoreIntegrity
{
    public AttestationCursor AttestationCursor { get; } = new();

    public ReadOnlyMemory<byte> NextSliceStart => AttestationCursor.NextSliceStart;

    public StorageCorruptException? DetectedCorruption => file.IsOpen ? file.Store.CorruptionError : null;

    public void PauseMaintenanceOnDamage() => file.Store.PausesMaintenanceOnDamage = true;
}
