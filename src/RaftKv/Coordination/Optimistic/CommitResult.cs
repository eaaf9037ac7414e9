namespace RaftKv.Coordination;

/// <summary>The result of an optimistic transaction or an update, with the revision of its commit.</summary>
/// <param name="Value">What the function returned in the attempt that committed.</param>
/// <param name="Revision">
/// The revision of the commit, which is the <see cref="KeyValue.ModRevision"/> of every key that it put. If nothing was written, it is a revision at
/// which the reads were valid.
/// </param>
public readonly record struct CommitResult<T>(T Value, long Revision);
