using System.Buffers.Binary;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Storage.Local;

/// <summary>Where a store's file ends, and which log continues it.</summary>
/// <param name="Index">The last log entry that the file contains.</param>
/// <param name="LogIdentity">The identity of the log, or null if the file names none.</param>
internal readonly record struct LocalCheckpoint(long Index, long? LogIdentity)
{
    public static LocalCheckpoint Read(IStorageDirectory directory)
    {
        using MvccStore store = MvccStore.OpenExisting(directory, MvccStore.FileName, new MvccOptions { CacheBytes = 1 << 20, ReserveBytes = 0 });
        return Of(store);
    }

    public static LocalCheckpoint Of(MvccStore store)
    {
        using MvccReadTransaction snapshot = store.BeginRead();
        byte[]? identity = snapshot.GetBlob(LocalDirectory.LogIdentityBlobName);
        return new(store.Durable.Index, identity is { Length: sizeof(long) } ? BinaryPrimitives.ReadInt64LittleEndian(identity) : null);
    }

    /// <summary>
    /// Writes the last checkpoint into the other meta page too. Once the log is empty, damage to the newer page would otherwise lose commits.
    /// </summary>
    public static void Repeat(MvccStore store)
    {
        using (MvccWriteTransaction transaction = store.BeginUnthrottledWrite())
            transaction.Commit(store.Applied);
        store.Checkpoint();
    }
}
