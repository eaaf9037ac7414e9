using System.ComponentModel;
using RaftKv.EtcdFiles.Messages;

namespace RaftKv.EtcdFiles.Bolt;

/// <summary>Goes through the versions of keys in a database of etcd, in the order of revisions.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class KeyCursor
{
    private readonly BoltFile _database;
    private readonly BoltCursor _entries;
    private (int Start, int Length) _key;
    private (int Start, int Length) _value;

    /// <summary>Begins before the first one.</summary>
    public KeyCursor(BoltFile database)
    {
        ArgumentNullException.ThrowIfNull(database);
        (_database, _entries) = (database, database.Read(EtcdDatabase.Keys));
    }

    /// <summary>The revision that made the version.</summary>
    public long Revision { get; private set; }

    /// <summary>Its order among the changes of that revision.</summary>
    public int Order { get; private set; }

    /// <summary>Whether it says that the key is gone.</summary>
    public bool IsDeletion { get; private set; }

    /// <summary>The key; empty where a revision was only skipped.</summary>
    public ReadOnlySpan<byte> Key => _entries.Value.Slice(_key.Start, _key.Length);

    /// <summary>The value.</summary>
    public ReadOnlySpan<byte> Value => _entries.Value.Slice(_value.Start, _value.Length);

    /// <summary>The revision in which the key was created.</summary>
    public long CreateRevision { get; private set; }

    /// <summary>The number of puts since then.</summary>
    public long Version { get; private set; }

    /// <summary>The lease that the key hangs on; 0 for none.</summary>
    public long Lease { get; private set; }

    /// <summary>Moves to the next version; false when there is none.</summary>
    /// <exception cref="EtcdFileException">The database is damaged there.</exception>
    public bool MoveNext()
    {
        if (!_entries.MoveNext())
            return false;
        if (!EtcdDatabase.TryReadPlace(_entries.Key, out long revision, out long order, out bool isDeletion) || order > int.MaxValue)
            throw Damaged("names no revision");
        (Revision, Order, IsDeletion) = (revision, (int)order, isDeletion);
        (_key, _value, CreateRevision, Version, Lease) = (default, default, 0, 0, 0);
        ReadOnlySpan<byte> record = _entries.Value;
        ProtoReader fields = new(record);
        while (fields.MoveNext())
        {
            switch (fields.Field)
            {
                case 1:
                    _key = Place(record, fields.Bytes);
                    break;
                case 2:
                    CreateRevision = (long)fields.Number;
                    break;
                case 4:
                    Version = (long)fields.Number;
                    break;
                case 5:
                    _value = Place(record, fields.Bytes);
                    break;
                case 6:
                    Lease = (long)fields.Number;
                    break;
            }
        }
        if (fields.IsMalformed || (_key.Length > 0 && !isDeletion && (Version < 1 || CreateRevision < 1 || CreateRevision > revision)))
            throw Damaged("holds no version of a key");
        return true;
    }

    private static (int Start, int Length) Place(ReadOnlySpan<byte> record, ReadOnlySpan<byte> part) =>
        record.Overlaps(part, out int start) ? (start, part.Length) : default;

    private EtcdFileException Damaged(string what) =>
        EtcdFileException.Damaged(_database.Path, 0, $"the entry {Convert.ToHexString(_entries.Key)} of its keys {what}");
}
