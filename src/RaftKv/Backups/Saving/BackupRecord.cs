using System.Text;
using RaftKv.Calls;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Records;

namespace RaftKv.Backups;

/// <summary>Reads and writes the <see cref="BackupState"/> for one term, and decides which history the cluster's files belong to.</summary>
internal sealed class BackupRecord(IRaftNode node, StoreReader reader, StoreRecords records, BackupSettings settings, BackupThreads threads)
{
    // Unlike the state it is saved in the backups, so a restored cluster can tell whether it has kept its name.
    private const string ClusterRecord = "raftkv/backup-cluster";

    private static readonly byte[] ClusterBlob = BlobNames.Record(KeyRange.Bytes(ClusterRecord));

    private readonly byte[] _cluster = KeyRange.Bytes(settings.ClusterId);

    public Term Term { get; } = node.Status.Raft.Term;

    /// <summary>Reads the state. A cluster that was restored or forced has another identity or name, and begins a new history.</summary>
    public async Task<BackupState> ClaimAsync()
    {
        (BackupState state, byte[]? cluster, long compacted) =
            reader.Read(static view => (BackupState.Read(view), view.GetBlob(ClusterBlob), view.CompactedRevision));
        bool hasSameName = cluster is not null && StoredRecords.Read(ClusterRecord, cluster).Value.Span.SequenceEqual(_cluster);
        uint own = Crc32C.Compute(Encoding.UTF8.GetBytes($"{settings.ClusterId} {node.Status.Raft.Configuration.Identity:x}"));
        if (state.History == 0 || (uint)state.History != own)
        {
            ulong family = (state.History != 0 ? state.History : (ulong)node.DrawNumber()) >> 32;
            // Under another name it may be a drill, and must not take the place of the cluster that it was restored from.
            ulong origin = hasSameName ? state.History : 0;
            state = new BackupState { Version = state.Version, History = (family << 32) | own, Origin = origin, SharedRevision = compacted };
        }
        else if (hasSameName)
        {
            return state;
        }
        return await WriteAsync(state, new RecordChange { Name = ClusterRecord, Value = _cluster }).InPlace();
    }

    /// <summary>Leaves a history that has another copy's files. The lower half of the id stays, because earlier builds check it.</summary>
    public Task<BackupState> ForkAsync(BackupState state, long sharedRevision) => WriteAsync(new BackupState
    {
        Version = state.Version,
        History = ((ulong)node.DrawNumber() << 32) | (uint)state.History,
        Origin = state.History,
        SharedRevision = sharedRevision,
    });

    /// <exception cref="RaftKvException">Another leader has taken over, or the cluster cannot commit.</exception>
    public async Task<BackupState> WriteAsync(BackupState state, params RecordChange[] others)
    {
        RequireLeadership();
        RecordChange change = new() { Name = BackupState.RecordName, Value = state.Encode(), Version = state.Version };
        return await threads.Wait(records.ChangeAsync([change, .. others])) is { } version ? state with { Version = version } : throw Deposed();
    }

    /// <exception cref="RaftKvException">The term is over.</exception>
    public void RequireLeadership()
    {
        if (node.Status.Raft is not { Role: Role.Leader } raft || raft.Term != Term)
            throw Deposed();
    }

    private static RaftKvException Deposed() => new("Another leader saves the backups.", WriteOutcome.NotApplied) { Error = RaftKvError.Busy };
}
