namespace RaftKv.Node.Start;

/// <summary>Whether a group still has the files that were placed at position zero. Its position alone would not show their loss.</summary>
/// <param name="IsMarked">See <see cref="MarkerFacts.HasInitialState"/>.</param>
/// <param name="HasFiles">The state machine's folder has a file. False if the group is not marked.</param>
/// <param name="IsInLog">The log has anything of the group.</param>
/// <param name="IsDistrusted">The log already records that the state must be replaced.</param>
internal sealed record InitialStateFacts(bool IsMarked, bool HasFiles, bool IsInLog, bool IsDistrusted);
