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
        LeaseAndRecordTables.Clear(batch, BlobNames.SessionPrefix);
        LeaseAndRecordTables.Clear(batch, BlobNames.AlarmPrefix);
        LeaseAndRecordTables.Clear(batch, BlobNames.NextEndedLeaseSlot);
        ClusterClockRecord.ForgetWallClocks(batch);
        batch.DeleteBlob(BlobNames.Record(KeyRange.Bytes(MemberRecordName)));
        if (batch.GetBlob(BackupState.BlobName.Span) is { } state)
            SetHistory(batch, BackupState.Decode(state));
    }

    /// <summary>Records the old cluster's backup history, from which the new cluster derives its own, and the ID of its encryption key.</summary>
    public static void SetHistory(MvccWriteTransaction batch, BackupState old) => LeaseAndRecordTables.PutRecord(
        batch, KeyRange.Bytes(BackupState.RecordName), new BackupState { HistoryId = old.HistoryId, KeyId = old.KeyId }.Encode().Span);
}
