using RaftKv.Commands;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>What every member holds of a lease.</summary>
/// <param name="TimeToLive">How long it lives without being kept alive, in milliseconds.</param>
/// <param name="Grant">The log entry that granted it: tells it from others that had its id before.</param>
/// <param name="Remaining">
/// What was left of it, in milliseconds, when a leader last said so. A lease that was kept alive since has its whole time again, also here: the
/// leader sees to that before it answers.
/// </param>
internal readonly record struct LeaseRecord(long TimeToLive, long Grant, long Remaining)
{
    private const int PageLeases = 4096;

    public ReadOnlyMemory<byte> Encode()
    {
        LeaseRecord record = this;
        return WireWriter.Write(writer =>
        {
            writer.Varint(record.TimeToLive);
            writer.Varint(record.Grant);
            writer.Varint(record.Remaining);
        });
    }

    /// <summary>All leases of a store.</summary>
    public static List<LeaseChange> ReadAll(MvccReadTransaction snapshot)
    {
        List<LeaseChange> leases = [];
        ReadOnlyMemory<byte> after = default;
        while (true)
        {
            IReadOnlyList<NamedBlob> page = snapshot.ListBlobs(BlobNames.Leases.Span, after.Span, PageLeases);
            foreach (NamedBlob blob in page)
                leases.Add(new LeaseChange(BlobNames.LeaseOf(blob.Name.Span), LeaseRecord.Decode(blob.Value)));
            if (page.Count < PageLeases)
                return leases;
            after = page[^1].Name;
        }
    }

    public static LeaseRecord Decode(ReadOnlyMemory<byte> bytes)
    {
        WireReader reader = new(bytes);
        LeaseRecord record = new(reader.Varint(long.MaxValue), reader.Varint(long.MaxValue), reader.Varint(long.MaxValue));
        Invariant.Check(reader.Complete);
        return record;
    }
}
