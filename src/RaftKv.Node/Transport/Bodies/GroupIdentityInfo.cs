using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>A member's statement about one group for which it has committed data.</summary>
/// <param name="Group">The group.</param>
/// <param name="Identity">The group's identity, or 0 if the member knows none.</param>
/// <param name="Incarnation">The member's incarnation in the group.</param>
internal readonly record struct GroupIdentityInfo(GroupId Group, long Identity, long Incarnation);
