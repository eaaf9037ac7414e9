using RaftKv.Storage.Mvcc;

namespace RaftKv.Storage.Local;

/// <summary>What <see cref="LocalSalvage"/> copied, and what may be wrong in the copy.</summary>
/// <param name="Revision">The newest revision of the copy.</param>
/// <param name="Keys">The number of keys in the copy.</param>
/// <param name="KeepsHistory">Whether past revisions were copied.</param>
/// <param name="Losses">The unreadable keys and history of the store's file.</param>
/// <param name="LogGaps">A description of each place where commits are, or may be, lost.</param>
/// <param name="StaleThroughRevision">
/// A key that the copy lacks, or last modified at or before this revision, may have been changed by a lost commit. 0 if no commit is lost.
/// </param>
internal sealed record LocalSalvageReport(
    long Revision, long Keys, bool KeepsHistory, IReadOnlyList<StoreSalvageLoss> Losses, IReadOnlyList<string> LogGaps, long StaleThroughRevision);
