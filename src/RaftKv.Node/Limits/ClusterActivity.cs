namespace RaftKv.Node.Limits;

/// <summary>What an <see cref="AdmissionQueue"/> of a member knows about the cluster.</summary>
/// <param name="IsIdle">Whether a leader is known, and hardly any entry is on its way.</param>
/// <param name="IsLeader">Whether this member leads.</param>
/// <param name="LastLogIndex">The index of the last entry in the local log.</param>
internal readonly record struct ClusterActivity(bool IsIdle, bool IsLeader, long LastLogIndex);
