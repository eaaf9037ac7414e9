using RaftKv.EtcdFiles.Messages;

namespace RaftKv.EtcdFiles.Bolt;

/// <summary>Iterates over the key versions in an etcd database, in revision order.</summary>
internal sealed class KeyCursor
{
    private readonly BoltFile _database;
    private readonly BoltCursor _entryCursor;
    private (int Start, int Length) _keySliceInRecord;
    private (int Start, int Length) _valueSliceInRecord;

    /// <summary>Creates a cursor that is positioned before the first version.</summary>
    public KeyCursor(BoltFile database)
    {
        ArgumentNullException.ThrowIfNull(database);
        (_database, _entryCursor) = (database, database.Read(EtcdDatabase.Keys));
    }

    /// <summary>The revision that wrote this version.</summary>
    public long Revision { get; private set; }

    /// <summary>The version's position among the changes of its revision.</summary>
    public int Order { get; private set; }

    /// <summary>Whether this version is a deletion.</summary>
    public bool IsDeletion { get; private set; }

    /// <summary>The key. It is empty for an entry that only marks a skipped revision.</summary>
    public ReadOnlySpan<byte> Key => _entryCursor.Value.Slice(_keySliceInRecord.Start, _keySliceInRecord.Length);

    /// <summary>The value.</summary>
    public ReadOnlySpan<byte> Value => _entryCursor.Value.Slice(_valueSliceInRecord.Start, _valueSliceInRecord.Length);

    /// <summary>The revision in which the key was created.</summary>
    public long CreateRevision { get; private set; }

    /// <summary>The number of puts since the key was created.</summary>
    public long Version { get; private set; }

    /// <summary>The lease that the key is attached to, or 0.</summary>
    public long Lease { get; private set; }

    /// <summary>Moves to the next version. Returns false at the end.</summary>
    /// <exception cref="EtcdFileException">The database is damaged.</exception>
    public bool MoveNext()
    {
        if (!_entryCursor.MoveNext())
            return false;
        if (!EtcdDatabase.TryReadPlace(_entryCursor.Key, out long revision, out long subRevision, out bool isDeletion) || subRevision > int.MaxValue)
            throw CreateDamagedEntryError("has no valid revision");
        (Revision, Order, IsDeletion) = (revision, (int)subRevision, isDeletion);
        (_keySliceInRecord, _valueSliceInRecord, CreateRevision, Version, Lease) = (default, default, 0, 0, 0);
        ReadOnlySpan<byte> record = _entryCursor.Value;
        ProtoReader fieldReader = new(record);
        while (fieldReader.MoveNext())
        {
            switch (fieldReader.FieldNumber)
            {
                case 1:
                    _keySliceInRecord = LocateSliceInRecord(record, fieldReader.Bytes);
                    break;
                case 2:
                    CreateRevision = (long)fieldReader.NumberValue;
                    break;
                case 4:
                    Version = (long)fieldReader.NumberValue;
                    break;
                case 5:
                    _valueSliceInRecord = LocateSliceInRecord(record, fieldReader.Bytes);
                    break;
                case 6:
                    Lease = (long)fieldReader.NumberValue;
                    break;
            }
        }
        if (fieldReader.IsMalformed
            || (_keySliceInRecord.Length > 0 && !isDeletion && (Version < 1 || CreateRevision < 1 || CreateRevision > revision)))
            throw CreateDamagedEntryError("is not a valid key-value record");
        return true;
    }

    private static (int Start, int Length) LocateSliceInRecord(ReadOnlySpan<byte> record, ReadOnlySpan<byte> part) =>
        record.Overlaps(part, out int start) ? (start, part.Length) : default;

    private EtcdFileException CreateDamagedEntryError(string problem) =>
        EtcdFileException.Damaged(_database.Path, 0, $"the entry {Convert.ToHexString(_entryCursor.Key)} in its key bucket {problem}");
}
