using RaftKv.Commands;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>The last replicated reading of the cluster's clock. Stored deadlines of leases are times on this clock.</summary>
/// <param name="ReadingLogIndex">The log entry that wrote the reading, or 0 if there was none.</param>
/// <param name="Reading">The reading.</param>
internal sealed record ClusterClockRecord(long ReadingLogIndex, ClusterClockReading Reading)
{
    public static ClusterClockRecord None { get; } = new(0, new ClusterClockReading(default, []));

    public static ClusterClockRecord Read(MvccReadTransaction view) => Decode(view.GetBlob(BlobNames.ClusterClock.Span));

    /// <summary>Removes the wall clocks from a restored store. They belong to the members of another cluster.</summary>
    public static void ForgetWallClocks(MvccWriteTransaction batch)
    {
        if (batch.GetBlob(BlobNames.ClusterClock.Span) is { } blob)
            new ClusterClockRecord(0, new ClusterClockReading(Decode(blob).Reading.Time, [])).Write(batch);
    }

    public void Write(MvccWriteTransaction batch) => batch.PutBlob(BlobNames.ClusterClock.Span, FieldWriter.MeasureAndWrite(writer =>
    {
        writer.WriteVarint(ReadingLogIndex);
        Reading.Write(writer);
    }).Span);

    private static ClusterClockRecord Decode(byte[]? blob)
    {
        if (blob is null)
            return None;
        FieldReader reader = new(blob);
        ClusterClockRecord record = new(reader.ReadVarint(long.MaxValue), ClusterClockReading.Read(ref reader));
        Invariant.Check(reader.IsFullyRead);
        return record;
    }
}
