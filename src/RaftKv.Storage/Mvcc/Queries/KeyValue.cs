namespace RaftKv.Storage.Mvcc;

/// <summary>One version of one key. It is immutable, and its bytes stay valid after the transaction ends.</summary>
public sealed class KeyValue
{
    /// <summary>Creates a version.</summary>
    public KeyValue(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, long createRevision, long modRevision, long version, long lease)
    {
        Key = key;
        Value = value;
        ValueLength = value.Length;
        CreateRevision = createRevision;
        ModRevision = modRevision;
        Version = version;
        Lease = lease;
    }

    /// <summary>The key.</summary>
    public ReadOnlyMemory<byte> Key { get; }

    /// <summary>The value; empty in keys-only results and in deletions.</summary>
    public ReadOnlyMemory<byte> Value { get; }

    /// <summary>The length of the value in bytes, even if the value was omitted from the result.</summary>
    public long ValueLength { get; internal init; }

    /// <summary>The revision at which the key was created; 0 for a deletion.</summary>
    public long CreateRevision { get; }

    /// <summary>Revision of this version.</summary>
    public long ModRevision { get; }

    /// <summary>The number of puts since the key was created, starting at 1; 0 for a deletion.</summary>
    public long Version { get; }

    /// <summary>The ID of the lease that the key is attached to, or 0 for none.</summary>
    public long Lease { get; }
}
