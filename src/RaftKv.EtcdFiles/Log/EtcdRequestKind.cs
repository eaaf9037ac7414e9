using System.ComponentModel;

namespace RaftKv.EtcdFiles.Log;

/// <summary>What an entry's data asks for, as far as it takes to know who has to read it.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum EtcdRequestKind
{
    /// <summary>Nothing that changes anything: a leader's first entry, a question.</summary>
    None,

    /// <summary>Members' names and addresses, and the version that they speak.</summary>
    Membership,

    /// <summary>A change of the old v2 store, which is another one than that of the keys, or the expiry of what is in it.</summary>
    OldStore,

    /// <summary>An <c>InternalRaftRequest</c> of etcd's interface between its members.</summary>
    Request,
}
