namespace RaftKv.Storage.Mvcc;

/// <summary>One version of a key with all its metadata, for copying from one store to another.</summary>
public readonly ref struct StoredVersion
{
    /// <summary>The key.</summary>
    public required ReadOnlySpan<byte> Key { get; init; }

    /// <summary>The value; empty for a deletion.</summary>
    public ReadOnlySpan<byte> Value { get; init; }

    /// <summary>The revision that created this version.</summary>
    public required long Revision { get; init; }

    /// <summary>Its order among the changes of that revision, from 0.</summary>
    public required int Order { get; init; }

    /// <summary>The revision in which the key was created; 0 for a deletion.</summary>
    public long CreateRevision { get; init; }

    /// <summary>The number of puts since the key was created; 0 for a deletion.</summary>
    public long Version { get; init; }

    /// <summary>The ID of the lease that the key is attached to, or 0 for none.</summary>
    public long Lease { get; init; }

    /// <summary>Whether this version is a deletion.</summary>
    public bool IsDeletion => Version == 0;
}
