using RaftKv.Machine;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>Says what lost blobs mean for a key-value store, and gives the keys of lost leases new ones.</summary>
internal static class SalvagedCopyFinisher
{
    /// <summary>Marks a store whose users may be lost. The etcd API then does not take disabled authentication for a decision.</summary>
    public const string SalvagedRecordName = "raftkv/salvaged";

    private const string LostBlobs = "Users, roles, leases and sessions share a damaged part of the store, so some or all of them are lost, and "
        + "authentication may be off. Before clients can reach the new cluster, check its users and roles, create the missing ones, and enable "
        + "authentication again. Restart the clients. Locks whose leases are lost expire about 10 s after the start.";

    private const string PartialRestore = "The store holds only a part of a backup, because its cluster was being restored. The copy cannot be "
        + "restored. Restore that backup again, into new directories.";

    /// <summary>Completes the result of <see cref="StoreSalvage.CopyUnpublished"/>, and gives the file its final name.</summary>
    /// <param name="target">The folder of the copy.</param>
    /// <param name="report">What was copied.</param>
    /// <param name="mayLackWrites">Whether the source had later writes that could not be replayed.</param>
    /// <returns>The losses in plain words.</returns>
    public static List<string> FinishAndPublish(IStorageDirectory target, StoreSalvageReport report, bool mayLackWrites = false)
    {
        List<string> losses = [];
        using (MvccStore copy = MvccStore.OpenExisting(target, StoreSalvage.TemporaryName, new MvccOptions { CacheBytes = 16 << 20 }))
        {
            if (BackupLoadProgress.IsStoredIn(copy))
                losses.Add(PartialRestore);
            // A lost block of a compressed backup has no page, and may reach into the blobs.
            bool hasLostBlobs = report.Losses.Any(
                static loss => loss is { Part: StoreSalvagePart.Blobs } or { Part: not StoreSalvagePart.Checkpoint, Page: 0 });
            if (hasLostBlobs || mayLackWrites)
                MarkAsSalvaged(copy);
            if (hasLostBlobs)
            {
                losses.Add(LostBlobs);
                if (ReplaceLostLeases(copy) is { } warning)
                    losses.Add(warning);
            }
        }
        StoreSalvage.Publish(target);
        return losses;
    }

    private static void MarkAsSalvaged(MvccStore copy)
    {
        using (MvccWriteTransaction batch = copy.BeginWrite())
        {
            LeaseAndRecordBackupCodec.PutRecord(batch, KeyRange.ToUtf8(SalvagedRecordName), []);
            batch.Commit(copy.Applied);
        }
        copy.Checkpoint();
    }

    // A key whose lease does not exist would never expire, and nobody could revoke it.
    private static string? ReplaceLostLeases(MvccStore copy)
    {
        MissingLeaseRestorer restorer = new() { ExpiresDataWithLocks = true };
        string? warning;
        using (MvccReadTransaction view = copy.BeginRead())
        using (MvccWriteTransaction batch = copy.BeginWrite())
        {
            MvccCursor cursor = view.Cursor();
            for (bool hasKey = cursor.SeekFirst(); hasKey; hasKey = cursor.MoveNext())
            {
                if (cursor.Lease != 0)
                    restorer.TrackLeaseOfKey(batch, cursor.Key, cursor.Lease);
            }
            warning = restorer.ResolveLeasesWithUnknownTtl(batch, "copy");
            batch.Commit(copy.Applied);
        }
        copy.Checkpoint();
        return warning;
    }
}
