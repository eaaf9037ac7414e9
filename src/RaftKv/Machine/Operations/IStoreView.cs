using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>The state that an operation reads: a snapshot, or the uncommitted state of a batch.</summary>
internal interface IStoreView
{
    /// <summary>The newest revision. Once the running command has changed a key, this is the command's revision.</summary>
    long Revision { get; }

    /// <summary>The oldest revision that can be read.</summary>
    long CompactedRevision { get; }

    Storage.Mvcc.RangeResult Range(RangeQuery query);

    KeyMetadata GetMetadata(ReadOnlySpan<byte> key);

    /// <inheritdoc cref="VersionReader.TestKeys"/>
    bool? TestKeys(KeyInterval interval, bool readsValues, KeyPredicate test);

    /// <summary>Whether a lease exists.</summary>
    bool HasLease(long id);
}
