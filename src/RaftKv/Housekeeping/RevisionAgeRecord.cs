using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Raft;
using RaftKv.Records;

namespace RaftKv.Housekeeping;

/// <summary>
/// Replicates the samples of a <see cref="RevisionAgeTracker"/> in a record, so that they outlast restarts and the replacement of all members. Not
/// thread-safe.
/// </summary>
/// <remarks>
/// The record holds ages, and not times, because the members' wall clocks may differ. Only the member that wrote it adds the time that has passed
/// since, by comparing its wall clock with its own earlier reading. Any other member underestimates the ages, which keeps the history longer.
/// </remarks>
internal sealed class RevisionAgeRecord(RevisionAgeTracker tracker, StoreReader reader, TimeProvider timeProvider)
{
    private const byte FormatVersion = 1;

    // The time since the last write is lost to other members. It is kept below this fraction of the time for which the process has been writing.
    private const int WritesPerRunningTimeMin = 8;

    // A century, so that a wrong clock cannot overflow a sum.
    private const long AgeMillisMax = 100L * 365 * 24 * 3600 * 1000;

    private static readonly byte[] BlobName = BlobNames.ForRecord(KeyRange.ToUtf8(BlobNames.RevisionAgesRecordName));

    private long _loadedGeneration = -1;
    private (TimeSpan FirstAt, TimeSpan LastAt)? _writes;

    /// <summary>Whether the record has been read at least once.</summary>
    public bool IsLoaded => _loadedGeneration >= 0;

    /// <summary>Whether the record may have changed since it was loaded.</summary>
    public bool IsStale => _loadedGeneration != reader.RecordChangeGeneration;

    /// <summary>Reads the record, on any thread. It may wait for the disk. Returns null while the store cannot be read.</summary>
    public (long Generation, byte[]? Blob)? TryRead()
    {
        try
        {
            return (reader.RecordChangeGeneration, reader.Read(static view => view.GetBlob(BlobName)));
        }
        catch (RaftKvException)
        {
            // The member is stopping, or its store is being rebuilt. Requests report that, and the next pass tries again.
            return null;
        }
    }

    /// <summary>Passes the result of <see cref="TryRead"/> to the tracker.</summary>
    public void Load((long Generation, byte[]? Blob) record, TimeSpan now, NodeId self)
    {
        _loadedGeneration = record.Generation;
        if (record.Blob is { } blob)
            tracker.Merge(now, Decode(StoredRecordTable.Decode(BlobNames.RevisionAgesRecordName, blob).Value, self));
    }

    /// <summary>Returns the command that stores the samples, or null if none is due.</summary>
    public UpdateRecordsCommand? TakeDueCommand(TimeSpan now, NodeId self)
    {
        if (!tracker.HasUnexpiredHistory)
            return null;
        if (_writes is var (firstAt, lastAt) && now - lastAt < tracker.SampleInterval && now - lastAt < (now - firstAt) / WritesPerRunningTimeMin)
            return null;
        _writes = (_writes?.FirstAt ?? now, now);
        return new([new RecordChange { Name = BlobNames.RevisionAgesRecordName, Value = Encode(tracker.ListAges(now), self) }]);
    }

    private ReadOnlyMemory<byte> Encode((long Revision, TimeSpan Age)[] ages, NodeId self)
    {
        long wallClockMillis = timeProvider.GetUtcNow().ToUnixTimeMilliseconds();
        return FieldWriter.MeasureAndWrite(writer =>
        {
            writer.WriteByte(FormatVersion);
            writer.WriteInt64(self.Value);
            writer.WriteInt64(wallClockMillis);
            foreach ((long revision, TimeSpan age) in ages)
            {
                writer.WriteVarint(revision);
                writer.WriteVarint(Math.Clamp((long)age.TotalMilliseconds, 0, AgeMillisMax));
            }
        });
    }

    // An unreadable record has no samples, and the next leader overwrites it.
    private List<(long Revision, TimeSpan Age)> Decode(ReadOnlyMemory<byte> value, NodeId self)
    {
        FieldReader fields = new(value);
        (byte version, long writerId, long writtenAtMillis) = (fields.ReadByte(), fields.ReadInt64(), fields.ReadInt64());
        // The monotonic clock covers the time since this process's own writes, and does not jump.
        long elapsedMillis = writerId == self.Value && _writes is null
            ? Math.Clamp(timeProvider.GetUtcNow().ToUnixTimeMilliseconds() - writtenAtMillis, 0, AgeMillisMax)
            : 0;
        List<(long, TimeSpan)> ages = [];
        while (fields.RemainingBytes > 0 && !fields.HasFailed)
            ages.Add((fields.ReadVarint(long.MaxValue), TimeSpan.FromMilliseconds(fields.ReadVarint(AgeMillisMax) + elapsedMillis)));
        return version == FormatVersion && !fields.HasFailed ? ages : [];
    }
}
