namespace RaftKv.EtcdFiles.Log;

/// <summary>The kind of request in an entry, which determines the code that handles it.</summary>
internal enum EtcdRequestKind
{
    /// <summary>An entry that changes nothing, such as a new leader's first entry or a read.</summary>
    None,

    /// <summary>A change to a member's name and client URLs, or to the cluster version.</summary>
    Membership,

    /// <summary>A change or an expiry in the v2 store, which is separate from the v3 keys.</summary>
    OldStore,

    /// <summary>A v3 request (etcd's <c>InternalRaftRequest</c>).</summary>
    Request,
}
