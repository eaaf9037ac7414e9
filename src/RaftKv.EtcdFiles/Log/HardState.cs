using System.ComponentModel;

namespace RaftKv.EtcdFiles.Log;

/// <summary>What a member of etcd has promised.</summary>
/// <param name="Term">The term it is in.</param>
/// <param name="Vote">Whom it voted for; 0 for nobody.</param>
/// <param name="Commit">Up to where it knew the log to be committed. It is written late, so more may be.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct HardState(ulong Term, ulong Vote, ulong Commit);
