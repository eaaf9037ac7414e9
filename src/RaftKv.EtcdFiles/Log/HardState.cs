namespace RaftKv.EtcdFiles.Log;

/// <summary>The persistent Raft state of an etcd member.</summary>
/// <param name="Term">The current term.</param>
/// <param name="Vote">The member that it voted for, or 0.</param>
/// <param name="Commit">The commit index. It is written lazily, so later entries may be committed too.</param>
internal readonly record struct HardState(ulong Term, ulong Vote, ulong Commit);
