using RaftKv.Commands;
using RaftKv.Machine;

namespace RaftKv.Backups;

/// <summary>
/// How a file of changes stores a <see cref="TableJournal"/>: as records of one reserved name, followed by the whole table of records. Builds that
/// do not know the journal can restore such a file, because that table replaces every record before it.
/// </summary>
internal static class JournalEntries
{
    private static readonly byte[] Name = KeyRange.Bytes("raftkv/journal");

    /// <summary>The first entry is empty, and says that the journal is complete.</summary>
    public static IEnumerable<ReadOnlyMemory<byte>> Write(IEnumerable<TableChange> changes)
    {
        BackupEntryWriter entries = new();
        entries.Record(Name, default);
        foreach (TableChange change in changes)
        {
            entries.Record(Name, WireWriter.Write(writer =>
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

    /// <summary>Reads an entry that comes before the table of records; null for the first one.</summary>
    /// <exception cref="InvalidDataException">It is not an entry of a journal.</exception>
    public static TableChange? Read(in BackupEntry entry)
    {
        if (entry.Value.IsEmpty)
            return null;
        WireReader reader = new(entry.Value);
        TableChange change = new((TableChangeKind)reader.Byte(), reader.Varint(long.MaxValue))
        {
            Name = reader.Bytes().ToArray(), Value = reader.Bytes().ToArray(), Lease = reader.Lease(), TimeToLive = reader.Varint(long.MaxValue),
        };
        return reader.Complete && Enum.IsDefined(change.Kind) ? change : throw new InvalidDataException("its journal cannot be read");
    }
}
