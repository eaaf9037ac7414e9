using RaftKv.Commands;
using RaftKv.Coordination;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>The leases as one batch of commands finds and leaves them, equal on all members. No clock is read here.</summary>
/// <param name="transaction">The batch.</param>
/// <param name="goesOn">Called between parts of what may take long; throws when the batch is to be given up.</param>
internal sealed class StoredLeases(MvccWriteTransaction transaction, Action? goesOn = null)
{
    // A few milliseconds of work.
    private const int KeyBytesAtOnce = 32 * 1024;

    private readonly List<LeaseChange> _changes = [];

    /// <summary>What the batch granted and ended, in order.</summary>
    public IReadOnlyList<LeaseChange> Changes => _changes;

    public bool Has(long id) => transaction.GetBlob(BlobNames.Lease(id)) is not null;

    /// <summary>Grants a lease; false when there is one of that id.</summary>
    public bool TryGrant(long id, long timeToLive, long grant)
    {
        if (Has(id))
            return false;
        LeaseRecord record = new(timeToLive, grant, timeToLive);
        Write(id, record);
        _changes.Add(new LeaseChange(id, record));
        return true;
    }

    /// <summary>Ends a lease and deletes its keys, at one revision; false when there is none.</summary>
    public bool TryEnd(long id)
    {
        byte[] name = BlobNames.Lease(id);
        if (transaction.GetBlob(name) is null)
            return false;
        for (ReadOnlyMemory<byte> last = default; transaction.KeysOfLease(id, last.Span, KeyBytesAtOnce) is [_, ..] keys; last = keys[^1])
        {
            foreach (ReadOnlyMemory<byte> key in keys)
                transaction.DeleteRange(key);
            goesOn?.Invoke();
        }
        transaction.DeleteBlob(name);
        _changes.Add(new LeaseChange(id, null));
        return true;
    }

    /// <summary>
    /// Takes what the leader of the present term read on its clock. What has ended is ended here, each lease at a revision of its own; of the
    /// others it is noted how much is left.
    /// </summary>
    public void Take(IReadOnlyList<LeaseReading> readings)
    {
        foreach (LeaseReading reading in readings)
        {
            if (transaction.GetBlob(BlobNames.Lease(reading.Id)) is not { } found)
                continue;
            LeaseRecord record = LeaseRecord.Decode(found);
            if (record.Grant != reading.Grant)
                continue;
            if (reading.Remaining > 0)
            {
                Write(reading.Id, record with { Remaining = Math.Min(reading.Remaining, record.TimeToLive) });
                continue;
            }
            transaction.BeginCommand();
            TryEnd(reading.Id);
        }
    }

    private void Write(long id, in LeaseRecord record) => transaction.PutBlob(BlobNames.Lease(id), record.Encode().Span);
}
