using RaftKv.Etcd.Wire;

namespace RaftKv.Etcd.Members;

/// <summary>Creates response headers.</summary>
internal sealed class ResponseHeaderFactory(KeyValueStore store, EtcdMemberRegistry members)
{
    /// <summary>Creates a header with the given revision. Pass 0 to omit the revision, as etcd's cluster service does.</summary>
    public ResponseHeader ForRevision(long revision) => new()
    {
        ClusterId = members.ClusterId,
        MemberId = members.LocalMemberId,
        Revision = revision,
        RaftTerm = (ulong)store.Status.Term.Value,
    };

    /// <summary>Creates a header with this member's latest revision.</summary>
    public ResponseHeader ForCurrentRevision()
    {
        KeyValueStoreStatus status = store.Status;
        return new ResponseHeader
        {
            ClusterId = members.ClusterId,
            MemberId = members.LocalMemberId,
            Revision = status.Revision,
            RaftTerm = (ulong)status.Term.Value,
        };
    }
}
