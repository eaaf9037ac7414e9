using RaftKv.Coordination;
using RaftKv.Housekeeping;
using RaftKv.Records;
using RaftKv.Transactions;

namespace RaftKv.Commands;

/// <summary>A command in the log. All subclasses are in this file.</summary>
internal closed class StoreCommand
{
    private protected StoreCommand()
    {
    }

    /// <summary>Whether the command can permanently grow the store. Such commands are rejected while an alarm is active.</summary>
    public virtual bool CanGrowStore => false;

    /// <summary>Whether the command may use the reserve, and so passes the alarm <see cref="AlarmKind.NoSpace"/>.</summary>
    public ReservedSpaceAccessReason ReservedSpaceReason { get; set; }

    /// <summary>Called when the command has its response and the sender no longer uses it.</summary>
    public virtual void OnCompleted()
    {
        // Most commands are not pooled.
    }
}

/// <summary>Runs a put outside a transaction. This is the most common command, so instances are pooled.</summary>
internal sealed class PutCommand : StoreCommand
{
    public PutOperation Operation { get; } = new(default, default, PutOptions.Default);

    public override bool CanGrowStore => true;

    public static PutCommand Rent(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PutOptions? options)
    {
        PutCommand command = SharedObjectPool<PutCommand>.Rent();
        command.Operation.ResetForReuse(key, value, options ?? PutOptions.Default);
        return command;
    }

    public override void OnCompleted()
    {
        Operation.ResetForReuse(default, default, PutOptions.Default);
        ReservedSpaceReason = ReservedSpaceAccessReason.None;
        SharedObjectPool<PutCommand>.Return(this);
    }
}

/// <summary>Runs a put, a deletion or a transaction.</summary>
internal sealed class OperationCommand(Operation operation) : StoreCommand
{
    public Operation Operation => operation;

    public override bool CanGrowStore => operation.HasPut;
}

/// <summary>Removes the history before a revision.</summary>
internal sealed class CompactCommand(long revision) : StoreCommand
{
    public long Revision => revision;
}

/// <summary>A step of an erasure.</summary>
/// <param name="step">The step.</param>
/// <param name="revision">The revision that <see cref="ErasureStep.Request"/> returned. Unused in that step.</param>
/// <param name="memberId">The member that reports, or that repeats a request after the objects' snapshots. Otherwise 0.</param>
/// <param name="detailText">The step's text in UTF-8.</param>
internal sealed class EraseCommand(ErasureStep step, long revision = 0, long memberId = 0, ReadOnlyMemory<byte> detailText = default) : StoreCommand
{
    public ErasureStep Step => step;

    public long Revision => revision;

    public long MemberId => memberId;

    public ReadOnlyMemory<byte> DetailText => detailText;
}

/// <summary>Grants a lease.</summary>
/// <param name="leaseId">The lease ID.</param>
/// <param name="timeToLiveMillis">How long the lease lasts without a keep-alive, in milliseconds.</param>
internal sealed class GrantLeaseCommand(long leaseId, long timeToLiveMillis) : StoreCommand
{
    public long LeaseId => leaseId;

    public long TimeToLiveMillis => timeToLiveMillis;

    /// <summary>Whether the library has drawn the ID. It is not encoded.</summary>
    public bool HasRandomId { get; init; }

    public override bool CanGrowStore => true;
}

/// <summary>Revokes a lease, and deletes its keys.</summary>
internal sealed class RevokeLeaseCommand(long leaseId) : StoreCommand
{
    public long LeaseId => leaseId;

    /// <summary>Ranges that contain all keys of the lease, or null if those are unknown. They are not encoded.</summary>
    public IReadOnlyList<KeyRange>? Keys { get; init; }
}

/// <summary>
/// Replicates the remaining times of some leases and, from format 6 on, the cluster's clock. It takes effect only in the term in which the leader
/// measured them, because another leader may have renewed the leases since.
/// </summary>
internal sealed class RecordLeaseTimesCommand(long term, IReadOnlyList<LeaseRemainingTime> leaseTimes, ClusterClockReading? clockReading = null)
    : StoreCommand
{
    public ClusterClockReading? ClockReading => clockReading;

    public long Term => term;

    public IReadOnlyList<LeaseRemainingTime> LeaseTimes => leaseTimes;
}

/// <summary>Changes records atomically.</summary>
internal sealed class UpdateRecordsCommand(IReadOnlyList<RecordChange> changes) : StoreCommand
{
    public IReadOnlyList<RecordChange> Changes => changes;
}

/// <summary>Writes or deletes raw blobs, to replay what the last entries of a former log did to leases and records.</summary>
/// <remarks>It occurs only in clusters that were bootstrapped from such a log. Every build that can join such a cluster supports it.</remarks>
internal sealed class WriteBlobsCommand(IReadOnlyList<BlobChange> blobs) : StoreCommand
{
    public IReadOnlyList<BlobChange> Blobs => blobs;
}

/// <summary>Raises or clears an alarm.</summary>
/// <param name="alarm">The alarm.</param>
/// <param name="clearsAlarm">Whether to clear the alarm.</param>
internal sealed class ChangeAlarmCommand(StoreAlarm alarm, bool clearsAlarm) : StoreCommand
{
    public StoreAlarm Alarm => alarm;

    public bool ClearsAlarm => clearsAlarm;
}

/// <summary>Adds a piece of a backup to a store that has never held a key.</summary>
/// <param name="streamId">Identifies the backup. It is the same in all pieces.</param>
/// <param name="offset">The piece's offset in the stream.</param>
/// <param name="piece">The next bytes of a stream of <see cref="BackupEntry"/> values. A piece may end inside an entry.</param>
internal sealed class LoadBackupCommand(ReadOnlyMemory<byte> streamId, long offset, ReadOnlyMemory<byte> piece) : StoreCommand
{
    public ReadOnlyMemory<byte> StreamId => streamId;

    public long Offset => offset;

    public ReadOnlyMemory<byte> Piece => piece;
}
