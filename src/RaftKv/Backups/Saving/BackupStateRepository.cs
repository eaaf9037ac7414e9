using System.Text;
using RaftKv.Calls;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Node.Threads;
using RaftKv.Raft;
using RaftKv.Records;

namespace RaftKv.Backups;

/// <summary>Reads and writes the <see cref="BackupState"/> for one term, and decides which history the cluster's files belong to.</summary>
internal sealed class BackupStateRepository(
    IRaftNode node, StoreReader reader, StoreRecords records, BackupSettings settings, BlockingJobRunner jobRunner)
{
    // Stores the cluster's name. Unlike BackupState, this record is included in backups, so a restored cluster can tell whether it was renamed.
    private const string ClusterRecordName = "raftkv/backup-cluster";

    private static readonly byte[] ClusterBlobName = BlobNames.ForRecord(KeyRange.ToUtf8(ClusterRecordName));

    private readonly byte[] _clusterIdBytes = KeyRange.ToUtf8(settings.ClusterId);

    public Term Term { get; } = node.Status.Raft.Term;

    /// <summary>Returns the lower 32 bits of the IDs of a cluster's histories.</summary>
    public static uint HashOfCluster(string clusterId, RaftNodeStatus status) =>
        Crc32C.Compute(Encoding.UTF8.GetBytes($"{clusterId} {status.Raft.Configuration.Identity:x}"));

    /// <summary>
    /// Reads the state. Starts a new history if the cluster's identity or name has changed, as after a restore or a forced recovery.
    /// </summary>
    public async Task<BackupState> ReadOrStartHistoryAsync()
    {
        (BackupState state, byte[]? clusterRecord, long compactedRevision) =
            reader.Read(static view => (BackupState.Read(view), view.GetBlob(ClusterBlobName), view.CompactedRevision));
        bool hasSameClusterId = clusterRecord is not null
            && StoredRecordTable.Decode(ClusterRecordName, clusterRecord).Value.Span.SequenceEqual(_clusterIdBytes);
        uint clusterHash = HashOfCluster(settings.ClusterId, node.Status);
        if (state.HistoryId == 0 || (uint)state.HistoryId != clusterHash)
        {
            ulong lineageId = (state.HistoryId != 0 ? state.HistoryId : (ulong)node.DrawNumber()) >> 32;
            // A cluster that is restored under another name may be a restore drill, so it must not replace the original cluster's history.
            ulong originHistoryId = hasSameClusterId ? state.HistoryId : 0;
            state = new BackupState
            {
                RecordVersion = state.RecordVersion, HistoryId = (lineageId << 32) | clusterHash, ReplacedHistoryId = originHistoryId,
                LastRevisionBeforeFork = compactedRevision,
                EncryptionKeyId = state.EncryptionKeyId,
            };
        }
        else if (hasSameClusterId)
        {
            return state;
        }
        return await WriteAsync(state, new RecordChange { Name = ClusterRecordName, Value = _clusterIdBytes }).InPlace();
    }

    /// <summary>
    /// Starts a new history, because the current one has files from another copy of this cluster. Keeps the lower 32 bits of the ID, which earlier
    /// builds check.
    /// </summary>
    public Task<BackupState> ForkHistoryAsync(BackupState state, long lastSharedRevision) => WriteAsync(new BackupState
    {
        RecordVersion = state.RecordVersion,
        HistoryId = ((ulong)node.DrawNumber() << 32) | (uint)state.HistoryId,
        ReplacedHistoryId = state.HistoryId,
        LastRevisionBeforeFork = lastSharedRevision,
        EncryptionKeyId = state.EncryptionKeyId,
    });

    /// <exception cref="RaftKvException">Another leader has taken over, or the cluster cannot commit.</exception>
    public async Task<BackupState> WriteAsync(BackupState state, params RecordChange[] extraChanges)
    {
        RequireLeadership();
        RecordChange change = new() { Name = BackupState.RecordName, Value = state.Encode(), Version = state.RecordVersion };
        return await jobRunner.Wait(records.ChangeAsync([change, .. extraChanges])) is { } version
            ? state with { RecordVersion = version }
            : throw NotLeaderError();
    }

    /// <exception cref="RaftKvException">This member is no longer the leader of the term.</exception>
    public void RequireLeadership()
    {
        if (node.Status.Raft is not { Role: Role.Leader } raft || raft.Term != Term)
            throw NotLeaderError();
    }

    private static RaftKvException NotLeaderError() =>
        new("Another leader has taken over saving the backups.", WriteOutcome.NotApplied) { Error = RaftKvError.Busy };
}
