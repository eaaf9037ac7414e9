namespace RaftKv.Etcd.Elections;

/// <summary>One that contends for a lock or for leadership.</summary>
/// <param name="Name">What it contends for.</param>
/// <param name="Key">Its key.</param>
/// <param name="Lease">With what the key ends.</param>
/// <param name="CreateRevision">When it entered: the order in which they have it.</param>
/// <param name="Revision">The store's revision as it entered now.</param>
/// <param name="Before">Its key as it was, if it had entered before.</param>
internal sealed record Contender(
    ReadOnlyMemory<byte> Name, ReadOnlyMemory<byte> Key, long Lease, long CreateRevision, long Revision, KeyValue? Before);
