using RaftKv.Commands;
using RaftKv.Coordination;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>The leases as one batch reads and changes them. They are identical on all members, because no clock is read here.</summary>
/// <param name="transaction">The batch.</param>
/// <param name="goesOn">Called between the steps of long work. It throws to abandon the batch.</param>
internal sealed class StoredLeases(MvccWriteTransaction transaction, Action? goesOn = null)
{
    // A few milliseconds of work.
    private const int KeyBytesAtOnce = 32 * 1024;

    private readonly List<LeaseChange> _changes = [];

    /// <summary>The leases that the batch granted or removed, in order.</summary>
    public IReadOnlyList<LeaseChange> Changes => _changes;

    /// <summary>The last reading of the clock in this batch, or null.</summary>
    public ClockRecord? Clock { get; private set; }

    /// <summary>The log index and the machine format of the command that is running.</summary>
    public (long Index, int Format) Command { get; set; }

    public bool Has(long id) => transaction.GetBlob(BlobNames.Lease(id)) is not null;

    /// <summary>Grants a lease. Returns false if the ID is taken.</summary>
    public bool TryGrant(long id, long timeToLive, long grant, long? remaining = null)
    {
        if (Has(id))
            return false;
        LeaseRecord record = new(timeToLive, grant, remaining ?? timeToLive);
        Write(id, record);
        _changes.Add(new LeaseChange(id, record));
        return true;
    }

    /// <summary>Removes a lease and deletes its keys at one revision. Returns false if the lease does not exist.</summary>
    public bool TryEnd(long id)
    {
        byte[] name = BlobNames.Lease(id);
        if (transaction.GetBlob(name) is not { } blob)
            return false;
        for (ReadOnlyMemory<byte> last = default; transaction.KeysOfLease(id, last.Span, KeyBytesAtOnce) is [_, ..] keys; last = keys[^1])
        {
            foreach (ReadOnlyMemory<byte> key in keys)
                transaction.DeleteRange(key);
            goesOn?.Invoke();
        }
        transaction.DeleteBlob(name);
        if (Command.Format >= MachineFormat.Eighth)
            EndedLeases.Add(transaction, id, LeaseRecord.Decode(blob).TimeToLive, Command.Index);
        _changes.Add(new LeaseChange(id, null));
        return true;
    }

    /// <summary>
    /// Stores what the leader of the current term has measured. Each expired lease is deleted at a revision of its own. The clock and the other
    /// readings change no revision.
    /// </summary>
    public void Take(ReadLeasesCommand read, long index, TableJournal? journal = null)
    {
        if (read.Clock is not null)
            (Clock = new ClockRecord(index, read.Clock)).Write(transaction);
        foreach (LeaseReading reading in read.Readings)
        {
            if (transaction.GetBlob(BlobNames.Lease(reading.Id)) is not { } found)
                continue;
            LeaseRecord record = LeaseRecord.Decode(found);
            if (record.Grant != reading.Grant)
                continue;
            if (reading.Remaining == LeaseReading.Unused)
            {
                // Check for keys again, because a put may have attached one since the leader found the lease unused.
                if (transaction.KeysOfLease(reading.Id, default, bytesMax: 1).Count == 0)
                    TryEnd(reading.Id);
                goesOn?.Invoke();
                continue;
            }
            if (reading.Remaining > 0)
            {
                long? now = read.Clock?.Time.For(reading.Id);
                long? deadline = reading.Remaining < LeaseReading.Held ? now + reading.Remaining : null;
                LeaseRecord updated = record with { Remaining = Math.Min(reading.Remaining, record.TimeToLive), Deadline = deadline };
                Write(reading.Id, updated);
                if (updated.Remaining > record.RemainingAt(now ?? 0))
                    journal?.NoteLease(new LeaseChange(reading.Id, updated), transaction.Revision);
                continue;
            }
            transaction.BeginCommand();
            TryEnd(reading.Id);
        }
    }

    private void Write(long id, in LeaseRecord record) => transaction.PutBlob(BlobNames.Lease(id), record.Encode().Span);
}
