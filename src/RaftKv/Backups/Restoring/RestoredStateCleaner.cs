using RaftKv.Machine;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>The finishing step of every restore. It removes what describes the old cluster and not its data.</summary>
internal static class RestoredStateCleaner
{
    private const string MemberRecordName = "etcd/members";

    /// <summary>Deletes the old cluster's sessions, alarms, ended leases, wall clocks, member list and backup progress.</summary>
    /// <remarks>The result must depend only on the store, because each member of the new cluster may run this step on its own copy.</remarks>
    public static void RemoveOldClusterState(MvccWriteTransaction batch)
    {
        LeaseAndRecordBackupCodec.ClearTable(batch, BlobNames.SessionPrefix);
        LeaseAndRecordBackupCodec.ClearTable(batch, BlobNames.AlarmPrefix);
        LeaseAndRecordBackupCodec.ClearTable(batch, BlobNames.NextEndedLeaseSlot);
        ClusterClockRecord.ForgetWallClocks(batch);
        batch.DeleteBlob(BlobNames.ForRecord(KeyRange.ToUtf8(MemberRecordName)));
        if (batch.GetBlob(BackupState.BlobName.Span) is { } backupStateBlob)
            RecordOriginBackupHistory(batch, BackupState.Decode(backupStateBlob));
    }

    /// <summary>Raises the revision, which also drops the history, and records the revision at which the new cluster begins.</summary>
    /// <param name="batch">The store.</param>
    /// <param name="revisionBump">The amount to add to the revision. 0 keeps the revision and the history.</param>
    public static void BeginNewHistory(MvccWriteTransaction batch, long revisionBump)
    {
        if (revisionBump > 0)
        {
            batch.SkipRevisions(revisionBump);
            batch.Compact(batch.Revision);
        }
        LeaseAndRecordBackupCodec.PutRecord(batch, KeyRange.ToUtf8(RestoreRecord.Name), new RestoreRecord(batch.Revision).Encode());
    }

    /// <summary>Records the old cluster's backup history, from which the new cluster derives its own, and the ID of its encryption key.</summary>
    public static void RecordOriginBackupHistory(MvccWriteTransaction batch, BackupState oldClusterState) => LeaseAndRecordBackupCodec.PutRecord(
        batch, KeyRange.ToUtf8(BackupState.RecordName),
        new BackupState { HistoryId = oldClusterState.HistoryId, EncryptionKeyId = oldClusterState.EncryptionKeyId }.Encode().Span);
}
