using RaftKv.Commands;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>The last replicated reading of the cluster's clock. Stored deadlines of leases are times on this clock.</summary>
/// <param name="Index">The log entry that wrote the reading, or 0 if there was none.</param>
/// <param name="Reading">The reading.</param>
internal sealed record ClockRecord(long Index, ClockReading Reading)
{
    public static ClockRecord None { get; } = new(0, new ClockReading(default, []));

    public static ClockRecord Read(MvccReadTransaction view) => Decode(view.GetBlob(BlobNames.Clock.Span));

    /// <summary>Removes the wall clocks from a restored store. They belong to the members of another cluster.</summary>
    public static void ForgetWallClocks(MvccWriteTransaction batch)
    {
        if (batch.GetBlob(BlobNames.Clock.Span) is { } blob)
            new ClockRecord(0, new ClockReading(Decode(blob).Reading.Time, [])).Write(batch);
    }

    public void Write(MvccWriteTransaction batch) => batch.PutBlob(BlobNames.Clock.Span, FieldWriter.Write(writer =>
    {
        writer.Varint(Index);
        Reading.Write(writer);
    }).Span);

    private static ClockRecord Decode(byte[]? blob)
    {
        if (blob is null)
            return None;
        FieldReader reader = new(blob);
        ClockRecord record = new(reader.Varint(long.MaxValue), ClockReading.Read(ref reader));
        Invariant.Check(reader.Complete);
        return record;
    }
}
