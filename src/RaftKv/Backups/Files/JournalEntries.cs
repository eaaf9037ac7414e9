using RaftKv.Commands;
using RaftKv.Machine;

namespace RaftKv.Backups;

/// <summary>
/// Stores a <see cref="TableJournal"/> in a change file, as records with a reserved name followed by the whole record table. Builds that predate the
/// journal can still restore the file, because the table replaces all records before it.
/// </summary>
internal static class JournalEntries
{
    private static readonly byte[] Name = KeyRange.Bytes("raftkv/journal");

    /// <summary>Encodes the journal. An empty first entry marks that the file has a complete journal.</summary>
    public static IEnumerable<ReadOnlyMemory<byte>> Write(IEnumerable<TableChange> changes)
    {
        BackupEntryWriter entries = new();
        entries.WriteRecord(Name, default);
        foreach (TableChange change in changes)
        {
            entries.WriteRecord(Name, FieldWriter.Write(writer =>
            {
                writer.Byte((byte)change.Kind);
                writer.Varint(change.Revision);
                writer.Bytes(change.Name);
                writer.Bytes(change.Value);
                writer.Lease(change.Lease);
                writer.Varint(change.TimeToLive);
            }));
        }
        yield return entries.Written;
    }

    /// <summary>Decodes a record entry that precedes the record table. Returns null for the empty marker.</summary>
    /// <exception cref="InvalidDataException">The entry is not a valid journal entry.</exception>
    public static TableChange? Read(in BackupEntry entry)
    {
        if (entry.Value.IsEmpty)
            return null;
        FieldReader reader = new(entry.Value);
        TableChange change = new((TableChangeKind)reader.Byte(), reader.Varint(long.MaxValue))
        {
            Name = reader.Bytes().ToArray(), Value = reader.Bytes().ToArray(), Lease = reader.Lease(), TimeToLive = reader.Varint(long.MaxValue),
        };
        return reader.Complete && Enum.IsDefined(change.Kind) ? change : throw new InvalidDataException("its journal cannot be read");
    }
}
