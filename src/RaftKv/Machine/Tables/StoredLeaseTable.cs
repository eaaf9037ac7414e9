using RaftKv.Commands;
using RaftKv.Coordination;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>The leases as one batch reads and changes them. They are identical on all members, because no clock is read here.</summary>
/// <param name="transaction">The batch.</param>
/// <param name="throwIfAborted">Called between the steps of long work. It throws to abandon the batch.</param>
internal sealed class StoredLeaseTable(MvccWriteTransaction transaction, Action? throwIfAborted = null)
{
    // A few milliseconds of work.
    private const int KeyBytesPerStep = 32 * 1024;

    private readonly List<LeaseChange> _changes = [];

    /// <summary>The leases that the batch granted or removed, in order.</summary>
    public IReadOnlyList<LeaseChange> Changes => _changes;

    /// <summary>The last reading of the clock in this batch, or null.</summary>
    public ClusterClockRecord? ClockRecord { get; private set; }

    /// <summary>The log index and the machine format of the command that is running.</summary>
    public (long Index, int Format) CurrentLogIndexAndFormat { get; set; }

    /// <summary>Notes each lease that is written or removed. Null if backups are off.</summary>
    public ChangedLeaseLog? ChangedLeases { get; init; }

    public bool Exists(long id) => transaction.HasBlob(BlobNames.ForLease(id, stackalloc byte[BlobNames.NumberedNameBytes]));

    /// <summary>Grants a lease. Returns false if the ID is taken.</summary>
    public bool TryGrant(long id, long timeToLiveMillis, long grantLogIndex, long? remainingMillis = null)
    {
        if (Exists(id))
            return false;
        LeaseRecord record = new(timeToLiveMillis, grantLogIndex, remainingMillis ?? timeToLiveMillis);
        Write(id, record);
        _changes.Add(new LeaseChange(id, record));
        return true;
    }

    /// <summary>Removes a lease and deletes its keys at one revision. Returns false if the lease does not exist.</summary>
    public bool TryRevoke(long id)
    {
        byte[] blobName = BlobNames.ForLease(id);
        if (transaction.GetBlob(blobName) is not { } blob)
            return false;
        for (ReadOnlyMemory<byte> lastKey = default; transaction.KeysOfLease(id, lastKey.Span, KeyBytesPerStep) is [_, ..] keys; lastKey = keys[^1])
        {
            foreach (ReadOnlyMemory<byte> key in keys)
                transaction.DeleteRange(key);
            throwIfAborted?.Invoke();
        }
        transaction.DeleteBlob(blobName);
        ChangedLeases?.Add(CurrentLogIndexAndFormat.Index, id);
        if (MachineFormat.RemembersEndedLeases(CurrentLogIndexAndFormat.Format))
            EndedLeaseRingBuffer.Add(transaction, id, LeaseRecord.Decode(blob).TimeToLiveMillis, CurrentLogIndexAndFormat.Index);
        _changes.Add(new LeaseChange(id, null));
        return true;
    }

    /// <summary>
    /// Stores what the leader of the current term has measured. Each expired lease is deleted at a revision of its own. The clock and the other
    /// readings change no revision.
    /// </summary>
    public void ApplyRemainingTimes(RecordLeaseTimesCommand command, long logIndex, MetadataChangeJournal? journal = null)
    {
        if (command.ClockReading is not null)
            (ClockRecord = new ClusterClockRecord(logIndex, command.ClockReading)).Write(transaction);
        foreach (LeaseRemainingTime remainingTime in command.LeaseTimes)
        {
            if (transaction.GetBlob(BlobNames.ForLease(remainingTime.LeaseId)) is not { } leaseBlob)
                continue;
            LeaseRecord record = LeaseRecord.Decode(leaseBlob);
            if (record.GrantLogIndex != remainingTime.GrantIndex)
                continue;
            if (remainingTime.RemainingMillis == LeaseRemainingTime.UnusedLeaseMarker)
            {
                // Check for keys again, because a put may have attached one since the leader found the lease unused.
                if (transaction.KeysOfLease(remainingTime.LeaseId, default, bytesMax: 1).Count == 0)
                    TryRevoke(remainingTime.LeaseId);
                throwIfAborted?.Invoke();
                continue;
            }
            if (remainingTime.RemainingMillis > 0)
            {
                long? clusterTimeMillis = command.ClockReading?.Time.MillisOnClockOfLease(remainingTime.LeaseId);
                long? deadline = remainingTime.RemainingMillis < LeaseRemainingTime.NoDeadline
                    ? clusterTimeMillis + remainingTime.RemainingMillis
                    : null;
                LeaseRecord updatedRecord = record with
                {
                    RemainingMillis = Math.Min(remainingTime.RemainingMillis, record.TimeToLiveMillis),
                    DeadlineClusterMillis = deadline,
                };
                Write(remainingTime.LeaseId, updatedRecord);
                if (updatedRecord.RemainingMillis > record.RemainingMillisAt(clusterTimeMillis ?? 0))
                    journal?.AddLeaseChange(new LeaseChange(remainingTime.LeaseId, updatedRecord), transaction.Revision);
                continue;
            }
            transaction.BeginCommand();
            TryRevoke(remainingTime.LeaseId);
        }
    }

    private void Write(long id, in LeaseRecord record)
    {
        transaction.PutBlob(BlobNames.ForLease(id), record.Encode().Span);
        ChangedLeases?.Add(CurrentLogIndexAndFormat.Index, id);
    }
}
