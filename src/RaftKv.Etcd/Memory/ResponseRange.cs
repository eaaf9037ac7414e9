namespace RaftKv.Etcd.Memory;

/// <summary>Keys whose pairs a write may return.</summary>
/// <param name="Keys">The keys.</param>
/// <param name="Options">The options of a read in a transaction. Null for the previous pairs of a put or a deletion.</param>
internal sealed record ResponseRange(KeyRange Keys, RangeOptions? Options = null);
