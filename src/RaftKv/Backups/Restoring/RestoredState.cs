using RaftKv.Machine;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>The finishing step of every restore. It removes what describes the old cluster and not its data.</summary>
internal static class RestoredState
{
    private const string MemberRecord = "etcd/members";

    /// <summary>Deletes the old cluster's sessions, alarms, ended leases, wall clocks, member list and backup progress.</summary>
    /// <remarks>The result must depend only on the store, because each member of the new cluster may run this step on its own copy.</remarks>
    public static void Finish(MvccWriteTransaction batch)
    {
        StoreTables.Clear(batch, BlobNames.Sessions);
        StoreTables.Clear(batch, BlobNames.Alarms);
        StoreTables.Clear(batch, BlobNames.NextEndedLease);
        ClockRecord.ForgetWallClocks(batch);
        batch.DeleteBlob(BlobNames.Record(KeyRange.Bytes(MemberRecord)));
        if (batch.GetBlob(BackupState.Blob.Span) is { } state)
            SetHistory(batch, BackupState.Decode(state));
    }

    /// <summary>Records the old cluster's backup history, from which the new cluster derives its own, and the ID of its encryption key.</summary>
    public static void SetHistory(MvccWriteTransaction batch, BackupState old) => StoreTables.PutRecord(
        batch, KeyRange.Bytes(BackupState.RecordName), new BackupState { History = old.History, KeyId = old.KeyId }.Encode().Span);
}
