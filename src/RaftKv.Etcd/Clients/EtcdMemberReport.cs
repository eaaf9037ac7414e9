namespace RaftKv.Etcd.Clients;

/// <summary>A member's status.</summary>
/// <param name="ClusterId">The cluster's ID.</param>
/// <param name="Id">The member's ID.</param>
/// <param name="Version">The etcd API version that the member reports.</param>
/// <param name="Leader">The leader's ID, or 0 if the member knows of no leader.</param>
/// <param name="Term">The member's current Raft term.</param>
/// <param name="Applied">The index of the last log entry that the member has applied.</param>
/// <param name="Revision">The member's latest revision.</param>
/// <param name="StoreBytes">The size of the member's store, in bytes.</param>
/// <param name="StoreBytesUsed">The number of bytes of the store that are in use.</param>
/// <param name="IsLearner">Whether the member is a learner, which does not vote.</param>
/// <param name="Errors">The errors that the member reports, such as active alarms.</param>
internal sealed record EtcdMemberReport(
    ulong ClusterId, ulong Id, string Version, ulong Leader, ulong Term, ulong Applied, long Revision, long StoreBytes, long StoreBytesUsed,
    bool IsLearner, IReadOnlyList<string> Errors);
