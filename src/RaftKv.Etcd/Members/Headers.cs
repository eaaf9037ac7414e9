using RaftKv.Etcd.Wire;

namespace RaftKv.Etcd.Members;

/// <summary>Makes the header that almost every answer carries.</summary>
internal sealed class Headers(KeyValueStore store, MemberRegistry members)
{
    /// <summary>A header with the store's revision as the call left or found it; 0 leaves it out, as etcd does for its cluster service.</summary>
    public ResponseHeader At(long revision) => new()
    {
        ClusterId = members.ClusterId,
        MemberId = members.Self,
        Revision = revision,
        RaftTerm = (ulong)store.Status.Term.Value,
    };

    /// <summary>A header with the newest revision here.</summary>
    public ResponseHeader Now()
    {
        KeyValueStoreStatus status = store.Status;
        return new ResponseHeader
        {
            ClusterId = members.ClusterId,
            MemberId = members.Self,
            Revision = status.Revision,
            RaftTerm = (ulong)status.Term.Value,
        };
    }
}
