using RaftKv.Commands;
using RaftKv.Machine;

namespace RaftKv.Backups;

/// <summary>
/// Stores a <see cref="MetadataChangeJournal"/> in a change file, as records with a reserved name. Before machine format 9 the whole record
/// table follows, so that builds that predate the journal can restore the file: the table replaces all records before it.
/// </summary>
internal static class MetadataChangeCodec
{
    private static readonly byte[] ReservedRecordName = KeyRange.ToUtf8("raftkv/journal");

    /// <summary>Encodes the journal. An empty first entry marks that the file has a complete journal.</summary>
    public static IEnumerable<ReadOnlyMemory<byte>> Encode(IEnumerable<MetadataChange> changes)
    {
        BackupEntryWriter entryWriter = new();
        entryWriter.WriteRecord(ReservedRecordName, default);
        foreach (MetadataChange change in changes)
        {
            entryWriter.WriteRecord(ReservedRecordName, FieldWriter.MeasureAndWrite(writer =>
            {
                writer.WriteByte((byte)change.Kind);
                writer.WriteVarint(change.Revision);
                writer.WriteBytes(change.RecordNameOrKey);
                writer.WriteBytes(change.Value);
                writer.WriteLeaseId(change.LeaseId);
                writer.WriteVarint(change.TimeToLiveMillis);
            }));
        }
        yield return entryWriter.WrittenMemory;
    }

    /// <summary>Decodes a record entry that precedes the record table. Returns null for the empty marker.</summary>
    /// <exception cref="InvalidDataException">The entry is not a valid journal entry.</exception>
    public static MetadataChange? Decode(in BackupEntry entry)
    {
        if (entry.Value.IsEmpty)
            return null;
        FieldReader reader = new(entry.Value);
        MetadataChange change = new((MetadataChangeKind)reader.ReadByte(), reader.ReadVarint(long.MaxValue))
        {
            RecordNameOrKey = reader.ReadBytes().ToArray(), Value = reader.ReadBytes().ToArray(), LeaseId = reader.ReadLeaseId(),
            TimeToLiveMillis = reader.ReadVarint(long.MaxValue),
        };
        return reader.IsFullyRead && Enum.IsDefined(change.Kind) ? change : throw new InvalidDataException("its journal cannot be read");
    }
}
